using RaftStore.Kv.Commands;
using RaftStore.Kv.Mvcc;
using RaftStore.Kv.Store;
using RaftStore.Kv.Tests.Support;

namespace RaftStore.Kv.Tests.Commands;

/// <summary>A put carries its value as the receiving node has compressed it, and the store keeps that block.</summary>
public sealed class CompressedPutTests : IDisposable
{
    private const int ValueBytes = 4000;
    private const int KeyCost = 1 + KvLimits.VersionOverheadBytes;

    private static readonly byte[] Zeros = new byte[ValueBytes];
    private static readonly byte[] HalfRandom = [.. Bytes.Random(new Random(1), 2000, 2000), .. new byte[2000]];

    private readonly KvStore _store = new();

    public void Dispose() => _store.Dispose();

    // Defect: a log of such retries was slow to replay, but never caused a snapshot.
    [Fact]
    public void Retry_ThatIsAnsweredFromMemory_CountsItsDecoding()
    {
        byte[] command = Once(PutCommand.Encode("k"u8, Zeros));
        Apply(command);
        long before = _store.DecodedBytes;

        Apply(command);

        Assert.InRange(_store.DecodedBytes - before, ValueBytes - command.Length, ValueBytes);
    }

    [Fact]
    public void Put_ValueThatCompresses_CountsItsBlock()
    {
        byte[] command = PutCommand.Encode("k"u8, HalfRandom);
        int blockBytes = command.Length - PutCommand.HeaderBytes - 1;

        Assert.Equal(KeyCost + blockBytes, GrowthBy(command));
        Assert.InRange(blockBytes, 2000, 2100);
        Assert.Equal(HalfRandom, ValueOf("k"));
    }

    [Fact]
    public void Put_ValueThatAlmostVanishes_CountsAQuarter() =>
        Assert.Equal(KeyCost + (ValueBytes / 4), GrowthBy(PutCommand.Encode("k"u8, Zeros)));

    [Fact]
    public void Put_ValueThatAnotherBuildLeftUncompressed_IsNotCompressedButHashesAlike()
    {
        using KvStore other = new();
        other.Apply(1, 0, PutCommand.Encode("k"u8, Zeros));
        other.Publish();

        Assert.Equal(KeyCost + ValueBytes, GrowthBy(Uncompressed("k", Zeros)));
        Assert.Equal(other.Current.Hash, _store.Current.Hash);
    }

    [Theory]
    [InlineData(true)]
    [InlineData(false)]
    public void RevertAndKeptValue_CopyTheValueAsItIsStored(bool isCompressed)
    {
        long bytes = GrowthBy(isCompressed ? PutCommand.Encode("k"u8, HalfRandom) : Uncompressed("k", HalfRandom));
        long revision = _store.Current.Revision;

        Assert.Equal(
            0,
            GrowthBy(
                new PutCommand("k"u8, []) { KeepsValue = true }
                    .Encode()
                    .Span
            )
        );
        Assert.Equal(-bytes, GrowthBy(DeleteCommand.Encode("k"u8)));
        Assert.Equal(
            bytes + new ChangeNote(Message: null).ChargedBytes,
            GrowthBy(new RevertCommand("k"u8.ToArray(), revision).Encode().Span)
        );
        Assert.Equal(HalfRandom, ValueOf("k"));
        SnapshotBytes.AssertSame(_store.Current, SnapshotBytes.Reload(_store).Current);
    }

    [Fact]
    public void LimitsAndQuotasOfPrefixes_CountTheValueItself()
    {
        Apply(new SetQuotaCommand("q"u8.ToArray(), MaxBytes: ValueBytes).Encode().Span);
        Apply(new SettingsCommand([new KvSettingChange(KvSetting.Find("valueBytesMax")!, ValueBytes)]).Encode().Span);

        Assert.Equal(KvStatus.PrefixQuotaReached, Apply(PutCommand.Encode("q"u8, Zeros)).Status);
        Assert.Equal(KvStatus.PrefixQuotaReached, Apply(Transaction(PutCommand.Encode("q"u8, Zeros))).Status);
        Assert.Equal(KvStatus.TooLarge, Apply(PutCommand.Encode("k"u8, new byte[ValueBytes + 1])).Status);
        Assert.Equal(KvStatus.Done, Apply(PutCommand.Encode("k"u8, Zeros)).Status);
    }

    // Defect: the keys were looked for at the values' full lengths from the end, so such a request ended with a 500.
    [Theory]
    [InlineData("a", false)]
    [InlineData("b", true)]
    public void Check_TransactionWithCompressedValues_FindsTheirKeys(string secondKey, bool isPlain)
    {
        KvOperations puts = new();
        puts.Put(new PutCommand("a"u8, Zeros));
        puts.Put(new PutCommand(Bytes.Of(secondKey), HalfRandom));

        Assert.Equal(isPlain, new KvTransaction([], puts, new KvOperations()).Check() is null);
    }

    [Fact]
    public void UncompressedLength_IsThatOfTheSameCommandWithoutBlocks()
    {
        static byte[] Wrap(byte[] put) => Once(Transaction(put, Transaction(put), DeleteCommand.Encode("d"u8)));

        Assert.Equal(
            Wrap(Uncompressed("k", Zeros)).Length,
            KvCommand.UncompressedLength(Wrap(PutCommand.Encode("k"u8, Zeros)))
        );
    }

    [Theory]
    [InlineData(true)]
    [InlineData(false)]
    public void Retry_ThroughABuildThatCompressesDifferently_IsRecognized(bool isTransaction)
    {
        byte[] Wrap(byte[] put) => Once(isTransaction ? Transaction(Transaction(put)) : put);
        KvResult first = Apply(Wrap(PutCommand.Encode("k"u8, Zeros)));

        KvResult retry = Apply(Wrap(Uncompressed("k", Zeros)));

        Assert.Equal(KvStatus.Done, retry.Status);
        Assert.Equal(first.Revision, _store.Current.Revision);
        Assert.Equal(KvStatus.KeyReused, Apply(Wrap(PutCommand.Encode("k"u8, HalfRandom))).Status);
        Assert.Equal(KvStatus.KeyReused, Apply(Wrap(PutCommand.Encode("k"u8, Zeros, wantsPrevious: true))).Status);
    }

    [Fact]
    public void Put_BlockThatDoesNotDecode_FailsAndChangesNothing()
    {
        byte[] intact = PutCommand.Encode("k"u8, Zeros);
        byte[] cutOff = PutCommand.EncodeStored(
            "k"u8,
            new StoredValue(BlockOf(Zeros).AsSpan(..^1), isCompressed: true)
        );
        byte[] afterOthers = Transaction(PutCommand.Encode("a"u8, HalfRandom), Transaction(cutOff));

        foreach (byte[] command in (byte[][])[cutOff, afterOthers, Once(cutOff), Once(afterOthers)])
        {
            Assert.Equal(KvStatus.DamagedValue, Apply(command).Status);
            Assert.Equal(1, _store.Current.Revision);
        }

        // The failure is not remembered, and leaves no hash behind for the next put.
        Assert.Equal(KvStatus.Done, Apply(Once(intact)).Status);
        SnapshotBytes.AssertSame(_store.Current, SnapshotBytes.Reload(_store).Current);
    }

    [Theory]
    [InlineData("")]
    [InlineData("A00F0000")]
    [InlineData("0500000000")]
    [InlineData("0100010000")]
    [InlineData("FFFFFFFF00")]
    public void Check_BlockWithAnImpossibleLength_KeepsItOutOfTheLog(string block)
    {
        StoredValue value = new(Convert.FromHexString(block), isCompressed: true);

        Assert.Contains("impossible length", KvCommand.CheckRequest(PutCommand.EncodeStored("k"u8, value)));
    }

    private static byte[] BlockOf(byte[] value) => StoredValue.Compress(value, new byte[value.Length]).Bytes.ToArray();

    private static byte[] Uncompressed(string key, byte[] value) =>
        PutCommand.EncodeStored(Bytes.Of(key), new StoredValue(value));

    private static byte[] Once(byte[] command) =>
        GuardedCommand
            .Encode(default, command, new WriteGuard("once", Acknowledged: 0, Lock: null, Token: 0))
            .ToArray();

    /// <summary>A transaction of encoded operations, which <see cref="KvOperations"/> would encode again.</summary>
    private static byte[] Transaction(params byte[][] operations) =>
        [
            KvTransaction.Kind,
            CommandLayout.Format,
            .. new byte[6],
            .. BitConverter.GetBytes(operations.Length),
            .. new byte[4],
            .. operations.SelectMany(operation => BitConverter.GetBytes(operation.Length).Concat(operation)),
        ];

    private KvResult Apply(ReadOnlySpan<byte> command)
    {
        KvResult result = _store.Apply(_store.Current.AppliedIndex + 1, 0, command);
        _store.Publish();
        return result;
    }

    private long GrowthBy(ReadOnlySpan<byte> command)
    {
        long before = _store.Current.LiveBytes;
        Assert.Equal(KvStatus.Done, Apply(command).Status);
        return _store.Current.LiveBytes - before;
    }

    private byte[] ValueOf(string key) =>
        _store.Current.ItemsAt(_store.Current.Revision).Single(item => Bytes.Text(item.Key) == key).Value.ToArray();
}
