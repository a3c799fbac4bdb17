using RaftStore.Kv.Commands;
using RaftStore.Kv.Reads;
using RaftStore.Kv.Store;
using RaftStore.Kv.Tests.Support;

namespace RaftStore.Kv.Tests.Commands;

/// <summary>The store has 100 keys under one prefix.</summary>
public sealed class CostEstimatorTests : IDisposable
{
    private static readonly KeyRange All = KeyRange.Prefix(Bytes.Of("t/"));
    private static readonly KvCompare EveryKey = new(All.Start, All, KvCompareTarget.Version, KvCompareOperator.Greater, 0, default);

    private readonly KvStore _store = new();

    public CostEstimatorTests()
    {
        for (int i = 0; i < 100; i++)
        {
            Apply(PutCommand.Encode(Bytes.Numbered("t/", i), "v"u8));
        }
    }

    public void Dispose() => _store.Dispose();

    [Fact]
    public void Transaction_Nested_CostsItsComparisonsAndTheLargerBranch()
    {
        KvOperations nested = Reading(new RangeQuery(All));
        nested.Transact(new KvTransaction([EveryKey], Reading(new RangeQuery(All)), Reading(new RangeQuery(All))));
        nested.Delete(new DeleteRangeCommand(All));

        KvTransaction transaction = new([EveryKey, EveryKey], Reading(new RangeQuery(All)), nested);
        Assert.Equal(new CommandCost(Keys: 3300, Writes: 109), Estimate(transaction.Encode()));
    }

    [Fact]
    public void Compare_WithALongValue_CostsMore()
        => Assert.Equal(4000, CostOf(new KvTransaction([EveryKey with { Target = KvCompareTarget.Value, Value = new byte[3 << 10] }], new(), new())));

    [Fact]
    public void Read_ThatStopsEarly_CostsOnlyWhatItVisits()
    {
        Assert.Equal(0, CostOf(new RangeQuery(KeyRange.Only(Bytes.Numbered("t/", 1)))));
        Assert.Equal(0, CostOf(new RangeQuery(All) { CountOnly = true }));
        Assert.Equal(5, CostOf(new RangeQuery(All) { Limit = 5, IsDescending = true }));
        Assert.Equal(100, CostOf(new RangeQuery(All) { Limit = 5, Order = RangeSortOrder.Version }));
    }

    [Fact]
    public void Read_BesideChanges_PaysForThem()
    {
        KvOperations operations = Reading(new RangeQuery(All) { CountOnly = true });
        operations.Put(new PutCommand("t/new"u8, "v"u8));
        operations.Delete(new DeleteRangeCommand(All));

        Assert.Equal(201, CostOf(new KvTransaction([], operations, new())));
    }

    [Fact]
    public void DeletedKeys_CostOnlyWhileAScanPassesThem()
    {
        Apply(DeleteRangeCommand.Encode(KeyRange.From(Bytes.Numbered("t/", 10))));
        Assert.Equal((100, 10), (CostOf(new RangeQuery(All)), CostOf(new DeleteRangeCommand(All).Encode())));

        Apply(DeleteRangeCommand.Encode(All));
        Assert.Equal((0, 100), (CostOf(new RangeQuery(All)), CostOf(new RangeQuery(All) { Revision = 101 })));
    }

    private static KvOperations Reading(RangeQuery query)
    {
        KvOperations operations = new();
        operations.Read(query);
        return operations;
    }

    private long CostOf(RangeQuery query) => CostOf(new KvTransaction([], Reading(query), new()));

    private long CostOf(KvTransaction transaction) => CostOf(transaction.Encode());

    private long CostOf(ReadOnlyMemory<byte> command) => Estimate(command).Keys;

    private CommandCost Estimate(ReadOnlyMemory<byte> command)
    {
        using KvReader reader = _store.OpenReader()!;
        return reader.EstimateCost(command);
    }

    private void Apply(byte[] command) => _store.ApplyNext(command);
}
