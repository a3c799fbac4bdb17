using System.Text;
using RaftStore.Kv.Commands;
using RaftStore.Kv.Store;
using RaftStore.Kv.Tests.Support;

namespace RaftStore.Kv.Tests.Fuzzing;

[Trait("Category", "Fuzz")]
public sealed class KvFuzzTests
{
    [Fact]
    public void Commands_AnyBytes_AppliedOrRefusedAsChecked()
    {
        KvStore store = new();
        long index = 0;
        byte[] key = Encoding.ASCII.GetBytes("key");
        KvOperations operations = new();
        operations.Put(new PutCommand(key, [1]));
        operations.Read(
            new RangeQuery(KvRange.Prefix(key))
            {
                Order = RangeSortOrder.ModRevision,
                Created = new RevisionBounds(1, 5),
            }
        );
        operations.Delete(new DeleteRangeCommand(KvRange.Prefix(new byte[] { 1 }), wantsPrevious: true));
        KvCompare[] compares =
        [
            KvCompare.Of(key, KvCompareTarget.Exists, KvCompareOperator.Equal, 1),
            KvCompare.OfValue(key, KvCompareOperator.Less, key),
        ];
        KvOperations nesting = new();
        nesting.Transact(new KvTransaction(compares, operations, new KvOperations()));
        byte[][] samples =
        [
            new KvTransaction(compares, operations, nesting).ToBytes(),
            RangeQueryCodec.Encode(new RangeQuery(KvRange.Prefix(key)) { Revision = 3, IsDescending = true }),
            PutCommand.Encode(key, [1, 2, 3]),
            PutCommand.Encode(key, [1, 2, 3], new KvCondition(KvConditionKind.ModRevisionIs, 1), wantsPrevious: true),
            DeleteCommand.Encode(key, new KvCondition(KvConditionKind.Exists, 0)),
            DeleteRangeCommand.Encode(KvRange.Prefix(key)),
            CompactCommand.Encode(1),
            new SetClockCommand(TimeMs: 1 << 30).ToBytes(),
            new RevertCommand(key, To: 2).ToBytes(),
            SettingsCommand.Encode([new KvSettingChange(KvSetting.All[0], 1 << 30)]),
        ];
        Fuzzer
            .Of(
                31,
                samples,
                bytes =>
                {
                    string? refusal = KvCommand.Check(bytes);
                    try
                    {
                        KvResult result = store.Apply(index + 1, index, bytes);
                        index++;
                        Assert.True(refusal is null || bytes.Length == 0, $"applied although {refusal}");
                        return $"applied: {result.Status}";
                    }
                    catch (UnknownCommandException)
                    {
                        Assert.NotNull(refusal);
                        return refusal;
                    }
                },
                maxAllocatedBytes: 1 << 20
            )
            .Run(minPaths: 8);
    }

    [Fact]
    public void Results_AnyBytes_AreReadOrRefused()
    {
        byte[] sample = new byte[200];
        IReadOnlyDictionary<string, int> places = Fuzzer
            .Of(32, [sample, .. Enumerable.Range(0, 8).Select(kind => (byte[])[(byte)kind, .. sample[..60]])], bytes =>
                KvResult.TryRead(bytes, out KvResult result) ? $"read {result.Status}" : "refused"
            )
            .Run();

        Assert.True(places.Count >= 2, string.Join('\n', places));
    }

    [Fact]
    public void Snapshots_AnyBytes_AreLoadedOrRefused()
    {
        KvStore store = new();
        RandomCommands commands = new(seed: 1) { CompactOneIn = 50 };
        for (int index = 1; index <= 60; index++)
        {
            byte[] command =
                index == 30
                    ? new SetClockCommand(TimeMs: 1 << 30).ToBytes()
                    : commands.Next(store.Current.Revision, out _);
            store.Apply(index, commands.ClusterTimeMs, command);
            store.Publish();
        }

        byte[] sample = SnapshotBytes.Write(store.Current);
        Fuzzer
            .Of(
                33,
                [sample, SnapshotBytes.Write(new KvStore().Current)],
                bytes =>
                {
                    try
                    {
                        return $"loaded at {SnapshotBytes.Load(bytes).Current.Revision}";
                    }
                    catch (FormatException refusal)
                    {
                        return refusal.Message;
                    }
                },
                inputs: 5_000,
                // Memory for a value is allocated before the value is read, as much as its header claims. The longest
                // value has 16 MiB.
                maxAllocatedBytes: 17 << 20
            )
            .Run(minPaths: 6);
    }
}
