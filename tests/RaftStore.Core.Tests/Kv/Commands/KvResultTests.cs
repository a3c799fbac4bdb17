using RaftStore.Kv.Tests.Support;

namespace RaftStore.Kv.Tests.Commands;

public sealed class KvResultTests
{
    private static readonly StoredItem Item = new(
        "key"u8.ToArray(),
        "value"u8.ToArray(),
        CreateRevision: 3,
        ModRevision: 5,
        Version: 2,
        Lease: 0
    );

    private static readonly KvResult[] Samples =
    [
        new KvResult(KvStatus.Done, 0x0102030405060708, 9, 0, null),
        new KvResult(KvStatus.ConditionFailed, 5, 0, 0, Item),
        new KvResult(KvStatus.Done, 6, 0, 10_000, Item with { Value = default }),
        new KvResult(KvStatus.TooLarge, 0, 0, 0, null),
        new KvResult(KvStatus.AlreadyCompacted, 9, 0, 0, null),
        new KvResult(KvStatus.FutureRevision, 9, 0, 0, null),
        new KvResult(KvStatus.Done, 8, 0, 0, null)
        {
            Parts =
            [
                new KvResult(KvStatus.Done, 8, 2, 0, Item),
                new KvResult(KvStatus.Done, 8, 0, 0, null) { Parts = [new KvResult(KvStatus.Done, 8, 0, 3, null)] },
                new KvResult(KvStatus.Done, 8, 1, 0, null),
            ],
        },
    ];

    public static TheoryData<int> SampleNumbers => [.. Enumerable.Range(0, Samples.Length)];

    [Fact]
    public void Write_Result_HasGoldenBytes()
    {
        Assert.Equal(
            "01000000" + "00000000" + "0807060504030201" + "0900000000000000" + "0000000000000000",
            Convert.ToHexString(Bytes.Of(Samples[0]))
        );
        Assert.Equal(
            "01010100"
                + "00000000"
                + "0500000000000000"
                + "0000000000000000"
                + "0000000000000000"
                + "03000000"
                + "05000000"
                + "0300000000000000"
                + "0500000000000000"
                + "0200000000000000"
                + "0000000000000000"
                + "6B6579"
                + "76616C7565",
            Convert.ToHexString(Bytes.Of(Samples[1]))
        );
    }

    [Theory]
    [MemberData(nameof(SampleNumbers))]
    public void TryRead_WrittenResult_ReturnsIt(int number)
    {
        byte[] bytes = Bytes.Of(Samples[number]);
        Assert.True(KvResult.TryRead(bytes, out KvResult read));
        Assert.Equal(Describe(Samples[number]), Describe(read));

        // The memory was copied, so the caller may do anything with the source.
        bytes.AsSpan().Fill(0xEE);
        Assert.Equal(Describe(Samples[number]), Describe(read));
    }

    [Fact]
    public void TryRead_PartsTooDeep_Fails()
    {
        KvResult result = new(KvStatus.Done, 1, 0, 0, null);
        for (int depth = 0; depth < KvResult.MaxDepth; depth++)
        {
            result = new KvResult(KvStatus.Done, 1, 0, 0, null) { Parts = [result] };
        }

        Assert.True(KvResult.TryRead(Bytes.Of(result), out _));
        Assert.False(
            KvResult.TryRead(Bytes.Of(new KvResult(KvStatus.Done, 1, 0, 0, null) { Parts = [result] }), out _)
        );
    }

    [Theory]
    [MemberData(nameof(SampleNumbers))]
    public void TryRead_CutOrTooLong_Fails(int number)
    {
        byte[] bytes = Bytes.Of(Samples[number]);
        for (int length = 0; length < bytes.Length; length++)
        {
            Assert.False(KvResult.TryRead(bytes.AsSpan(0, length), out _));
        }

        Assert.False(KvResult.TryRead([.. bytes, 0], out _));
    }

    [Theory]
    [MemberData(nameof(SampleNumbers))]
    public void TryRead_AnyByteChanged_FailsOrReadsOtherResult(int number)
    {
        byte[] bytes = Bytes.Of(Samples[number]);
        for (int at = 0; at < bytes.Length; at++)
        {
            for (int change = 1; change < 256; change++)
            {
                byte[] changed = [.. bytes];
                changed[at] ^= (byte)change;
                if (KvResult.TryRead(changed, out KvResult read))
                {
                    Assert.Equal(changed, Bytes.Of(read));
                }
            }
        }
    }

    [Fact]
    public void TryRead_ImpossibleLengths_AllocateNothing()
    {
        byte[] bytes = Bytes.Of(Samples[1]);
        bytes.AsSpan(32, 8).Fill(0xFF);
        Assert.False(KvResult.TryRead(bytes, out _));
        long before = GC.GetAllocatedBytesForCurrentThread();
        bool read = KvResult.TryRead(bytes, out _);
        Assert.Equal(0, GC.GetAllocatedBytesForCurrentThread() - before);
        Assert.False(read);
    }

    [Fact]
    public void Write_TargetTooShort_IsRefused() =>
        Assert.Throws<ArgumentException>(() => Samples[1].Write(new byte[Samples[1].EncodedBytes - 1]));

    private static string Describe(KvResult result) =>
        $"{result.Status} r{result.Revision} v{result.Version} d{result.Deleted} {(result.Previous is { } item ? Bytes.Describe(item) : null)} "
        + $"[{string.Join(", ", result.Parts.Select(Describe))}]";
}
