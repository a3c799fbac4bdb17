using RaftStore.Kv.Commands;
using RaftStore.Kv.History;
using RaftStore.Kv.Reads;
using RaftStore.Kv.Store;
using RaftStore.Kv.Tests.Properties;
using RaftStore.Kv.Tests.Support;

namespace RaftStore.Kv.Tests.History;

/// <summary>
/// The preview of a deletion is compared with what happens to the real deletion and its undo, on both sides of each
/// limit.
/// </summary>
public sealed class DeletionPreviewTests
{
    private const int QuotaBytes = 64 << 10;

    // Each of the four keys takes 131 bytes of history beside its value, and history may take 16 KiB.
    [Theory]
    [InlineData(4096 - 131, true)]
    [InlineData(4096 - 130, false)]
    public void Preview_AtHistorysShare_IsRight(int valueBytes, bool isUndoable) => AssertRight(isUndoable, valueBytes);

    [Theory]
    [InlineData(4 * KvLimits.TombstoneBytes, true)]
    [InlineData((4 * KvLimits.TombstoneBytes) - 1, false)]
    public void Preview_InAFullStore_IsRight(int freeBytes, bool isUndoable) =>
        AssertRight(isUndoable, valueBytes: 100, freeBytes);

    [Theory]
    [InlineData(4 * 11, true)]
    [InlineData((4 * 11) - 1, false)]
    public void Preview_AtTheCostLimit_IsRight(int maxCost, bool isUndoable) =>
        AssertRight(isUndoable, valueBytes: 300, maxCost: maxCost);

    private static void AssertRight(bool isUndoable, int valueBytes, int freeBytes = 1000, int maxCost = 1000)
    {
        using KvStore store = new();
        KvRange range = KvRange.Prefix(Bytes.Of("a/"));
        Apply(StoreWriting.Setting("quotaBytes", QuotaBytes));
        Apply(StoreWriting.Setting("requestCostMax", maxCost));
        Assert.All(Enumerable.Range(0, 4), key =>
            Apply(PutCommand.Encode(Bytes.Of($"a/{key}"), Incompressible.Bytes(valueBytes)))
        );
        Apply(
            PutCommand.Encode(
                "b"u8,
                Incompressible.Bytes(
                    QuotaBytes - store.Current.LiveBytes - freeBytes - KvLimits.VersionOverheadBytes - 1
                )
            )
        );
        using KvReader reader = store.OpenReader()!;
        DeletionPreview preview = new(reader, range);
        while (preview.Step()) { }

        Apply(new DeleteRangeCommand(range).ToBytes());
        KvStatus undo = new Step(RevertCommand.Undo(default, store.Current.Revision).ToBytes()).ApplyTo(store).Status;

        Assert.Equal(
            (isUndoable, isUndoable),
            (preview.HasRoomForUndo && preview.UndoCost <= maxCost, undo == KvStatus.Done)
        );

        void Apply(byte[] command) => Assert.Equal(KvStatus.Done, new Step(command).ApplyTo(store).Status);
    }
}
