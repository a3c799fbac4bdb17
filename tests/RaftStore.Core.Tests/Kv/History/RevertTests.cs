using RaftStore.Kv.Auth;
using RaftStore.Kv.Commands;
using RaftStore.Kv.Reads;
using RaftStore.Kv.Store;
using RaftStore.Kv.Tests.Properties;
using RaftStore.Kv.Tests.Support;
using RaftStore.Kv.Tests.Tables;
using RaftStore.Simulation.Clients;

namespace RaftStore.Kv.Tests.History;

/// <summary>
/// Each test starts after a mistake: since revision 3, <c>a/1</c> was deleted, <c>a/2</c> overwritten and <c>a/3</c>
/// created.
/// </summary>
public sealed class RevertTests
{
    private const long Target = 3;
    private const string AtTarget = "a/1=first a/2=second";
    private const string AfterMistake = "a/2=x a/3=y";

    private readonly KvStore _store = new();

    public RevertTests()
    {
        Put("a/1", "first");
        Put("a/2", "second");
        Apply(DeleteCommand.Encode("a/1"u8));
        Put("a/2", "x");
        Put("a/3", "y");
    }

    private KvView View => _store.Current;

    private string Items =>
        string.Join(
            ' ',
            View.ItemsAt(View.Revision).Select(item => $"{Bytes.Text(item.Key)}={Bytes.Text(item.Value)}")
        );

    [Fact]
    public void Revert_Prefix_IsOneRevisionThatCanBeReverted()
    {
        Put("b", "other");
        long before = View.Revision;

        KvResult result = Apply(Revert());

        Assert.Equal(
            (before + 1, 2, 1, $"{AtTarget} b=other"),
            (result.Revision, result.Version, result.Deleted, Items)
        );
        Assert.Equal((before + 2, $"{AfterMistake} b=other"), (Apply(Revert(to: before)).Revision, Items));
    }

    [Fact]
    public void Revert_KeyThatHasGotALeaseIsWrittenAgain_IsNotRefused()
    {
        LeaseBinding lease = Grant(1);
        Put("a/2", "registered", lease);
        long previewed = View.Revision;
        Put("a/2", "again", lease);

        Assert.Equal((KvStatus.Done, "a/1=first a/2=again"), (Apply(Revert(unchangedSince: previewed)).Status, Items));
    }

    [Fact]
    public void Revert_NothingDiffers_MakesNoRevision()
    {
        long reverted = Apply(Revert()).Revision;

        KvResult again = Apply(Revert());

        Assert.Equal((reverted, 0, 0), (again.Revision, again.Version, again.Deleted));
    }

    [Fact]
    public void Revert_RepeatedWithItsIdempotencyKey_KeepsLaterWrites()
    {
        byte[] once = Guards.Once("key", Revert()).ToArray();
        KvResult first = Apply(once);
        Put("a/1", "later");

        Assert.Equal(Bytes.Of(first with { Cost = 0 }), Bytes.Of(Apply(once)));
        Assert.Equal("a/1=later a/2=second", Items);
    }

    [Theory]
    [InlineData("a/1")]
    [InlineData("a/new")]
    public void Revert_PrefixChangedAfterThePreview_IsRefused(string key)
    {
        long previewed = View.Revision;
        Put("b", "elsewhere");
        Put(key, "first");

        Assert.Equal(previewed + 2, AssertRefused(KvStatus.RangeChanged, Revert(unchangedSince: previewed)).Version);
    }

    [Fact]
    public void Revert_KeysWithLeasesComeAndGo_LeavesThemAlone()
    {
        Put("a/gone", "v", Grant(1));
        Put("a/kept", "old", Grant(2));
        long target = View.Revision;
        Put("a/2", "mistake");
        long previewed = View.Revision;
        Put("a/brief", "v", LeaseBinding.Of(1));
        Apply(new RevokeLeaseCommand(1).ToBytes());
        Put("a/kept", "new", LeaseBinding.Of(2));
        Put("a/new", "v", LeaseBinding.Of(2));

        Apply(Revert(target, previewed));

        Assert.Equal($"{AfterMistake} a/kept=new a/new=v", Items);
    }

    // The preview said that the key would be left alone.
    [Fact]
    public void Revert_LeaseOfAnOverwrittenKeyEndsAfterThePreview_IsRefused()
    {
        Put("a/2", "leased", Grant(1));
        long previewed = View.Revision;
        Apply(new RevokeLeaseCommand(1).ToBytes());

        AssertRefused(KvStatus.RangeChanged, Revert(unchangedSince: previewed));
    }

    [Theory]
    [InlineData("a/", "a/1", "a/4", KvStatus.Done)]
    [InlineData("a/", "a/2", "a/4", KvStatus.Forbidden)]
    [InlineData("a/", "a/1", "a/3", KvStatus.Forbidden)]
    [InlineData("a/1", "a", "b", KvStatus.Forbidden)]
    public void Revert_OfAnAccount_MustReadThePrefixAndWriteEachChangedKey(
        string readable,
        string firstWritable,
        string endWritable,
        KvStatus status
    )
    {
        KeyPermission[] permissions =
        [
            new(KvRange.Prefix(Bytes.Of(readable)), KeyAccess.Read),
            new(Bytes.Range(firstWritable, endWritable), KeyAccess.Write),
        ];
        Apply(
            new AuthChange(0, IsEnabled: true)
            {
                Puts =
                [
                    new AuthRole("role", permissions, AdminPermissions.None),
                    new AuthAccount("user", IsToken: false, 3, "", 0, 0, ["role"]),
                ],
            }.ToBytes()
        );

        KvResult result = new Step(Guards.As(3, Revert()).ToArray()).ApplyTo(_store);

        Assert.Equal((status, status == KvStatus.Done ? AtTarget : AfterMistake), (result.Status, Items));
    }

    // The keys and values of the target have 17 bytes. The put of a/1 fits only because a/3 is deleted after it.
    [Fact]
    public void Revert_UnderAPrefixQuota_CountsItsNetEffect()
    {
        Apply(new SetQuotaCommand(Bytes.Of("a/"), MaxBytes: 16, MaxKeys: 2).ToBytes());
        AssertRefused(KvStatus.PrefixQuotaReached, Revert());

        Apply(new SetQuotaCommand(Bytes.Of("a/"), MaxBytes: 17, MaxKeys: 2).ToBytes());
        Apply(Revert());

        Assert.Equal(AtTarget, Items);
        QuotaTests.AssertExactUsage(View);
    }

    // The two replaced versions and the tombstone take 216 bytes of history.
    [Theory]
    [InlineData(-1, KvStatus.QuotaReached)]
    [InlineData(215, KvStatus.RangeTooLarge)]
    [InlineData(216, KvStatus.Done)]
    public void Revert_InAFullStore_NeedsSpaceForItsNetEffectAndItsHistory(int spareBytes, KvStatus status)
    {
        // An entry that lowers the quota would also drop the history.
        _store.State.Limits = View.Limits with
        {
            QuotaBytes =
                View.LiveBytes
                + AtTarget.Length
                - AfterMistake.Length
                + new ChangeNote(Message: null).ChargedBytes
                + spareBytes,
            HistoryPercent = 90,
        };

        Assert.Equal(
            (status, status == KvStatus.Done ? AtTarget : AfterMistake),
            (new Step(Revert()).ApplyTo(_store).Status, Items)
        );
    }

    // History may take 16 KiB. Replacing the new key takes 131 bytes more than its value, and replacing the other two
    // takes 216.
    [Theory]
    [InlineData((16 << 10) - 131 - 216, true)]
    [InlineData((16 << 10) - 131 - 216 + 1, false)]
    public void Revert_HistoryCanJustKeepWhatItReplaces_CanBeRevertedOrIsRefused(int valueBytes, bool fits)
    {
        Set("quotaBytes", 64 << 10);
        Put("a/4", Incompressible.Text(valueBytes));
        (long revision, string items) = (View.Revision, Items);

        Assert.Equal(fits ? KvStatus.Done : KvStatus.RangeTooLarge, new Step(Revert()).ApplyTo(_store).Status);
        Assert.Equal((fits, fits ? AtTarget : items), (View.CompactedRevision > Target, Items));

        Apply(Revert(to: revision));
        Assert.Equal(items, Items);
    }

    // Defect: the restored values pushed the deletion out of the history, and the rest of its keys were lost.
    [Theory]
    [InlineData(true, 0, true)]
    [InlineData(true, -1, false)]
    [InlineData(false, 0, true)]
    [InlineData(false, -1, false)]
    public void Revert_OfAPartOfADeletionInANearlyFullStore_NeverLosesTheRest(bool isUndo, int spareBytes, bool fits)
    {
        const int keyBytes = 3 + 1000 + KvLimits.VersionOverheadBytes;
        Put("p/1", Incompressible.Text(1000));
        Put("p/2", Incompressible.Text(1000));
        long deletion = Apply(new DeleteRangeCommand(KvRange.Prefix(Bytes.Of("p/"))).ToBytes()).Revision;

        // The store has room for the deletion's history and one restored key with its note. The older history may go.
        int restoredBytes = keyBytes + new ChangeNote(Message: null).ChargedBytes;
        long quotaBytes = View.LiveBytes + (2 * (keyBytes + KvLimits.TombstoneBytes)) + restoredBytes + spareBytes;
        _store.State.Limits = View.Limits with { QuotaBytes = quotaBytes, HistoryPercent = 90 };
        RevertCommand part = isUndo
            ? RevertCommand.Undo(Bytes.Of("p/1"), deletion)
            : new RevertCommand(Bytes.Of("p/1"), deletion - 1);

        Assert.Equal(fits ? KvStatus.Done : KvStatus.RangeTooLarge, new Step(part.ToBytes()).ApplyTo(_store).Status);

        // This revert pushes the deletion out too, but leaves nothing of it behind.
        Assert.Equal(fits ? 1 : 2, Apply(new RevertCommand(Bytes.Of("p/"), deletion - 1).ToBytes()).Version);
    }

    [Fact]
    public void Undo_OfAPartOfAnOverwriteThatFillsTheHistory_IsRefused()
    {
        Set("quotaBytes", 64 << 10);
        KvOperations puts = new();
        puts.Put(new PutCommand("p/1"u8, Incompressible.Bytes(6000)));
        puts.Put(new PutCommand("p/2"u8, Incompressible.Bytes(6000)));
        Put("p/1", Incompressible.Text(6001));
        Put("p/2", Incompressible.Text(6001));
        long overwrite = Apply(new KvTransaction([], puts, new KvOperations()).ToBytes()).Revision;

        AssertRefused(KvStatus.RangeTooLarge, RevertCommand.Undo(Bytes.Of("p/1"), overwrite).ToBytes());

        Assert.Equal(2, Apply(RevertCommand.Undo(default, overwrite).ToBytes()).Version);
    }

    // Snapshots are due after a number of steps, and the entry itself is too short to cause one.
    [Fact]
    public void Revert_ComparesLongValuesAndChangesNothing_CountsThemAsSteps()
    {
        string value = new('v', 100 << 10);
        Put("a/long", value);
        Put("a/long", value);
        (long revision, long steps) = (View.Revision, _store.Steps);

        Assert.Equal(revision, Apply(Revert(to: revision - 1)).Revision);
        Assert.InRange(_store.Steps - steps, 100, 110);
    }

    [Theory]
    [InlineData("readOnly", 1, KvStatus.QuotaReached)]
    [InlineData("keyBytesMax", 2, KvStatus.TooLarge)]
    [InlineData("valueBytesMax", 5, KvStatus.TooLarge)]
    public void Revert_BeyondASetting_IsRefused(string setting, long value, KvStatus status)
    {
        Set(setting, value);
        AssertRefused(status, Revert());

        Set(setting, setting == "readOnly" ? 0 : value + 1);
        Apply(Revert());
    }

    [Fact]
    public void Revert_OnlyDeletesInAReadOnlyStore_IsApplied()
    {
        Set("readOnly", 1);

        Assert.Equal((2, ""), (Apply(Revert(to: 1)).Deleted, Items));
    }

    [Fact]
    public void Revert_RevisionOutsideTheHistory_IsRefused()
    {
        Apply(CompactCommand.Encode(Target));

        AssertRefused(KvStatus.AlreadyCompacted, Revert(to: Target - 1));
        AssertRefused(KvStatus.FutureRevision, Revert(to: View.Revision + 1));
        AssertRefused(KvStatus.FutureRevision, Revert(unchangedSince: View.Revision + 1));
        Apply(Revert());
        Assert.Equal(AtTarget, Items);
    }

    private static byte[] Revert(long to = Target, long unchangedSince = long.MaxValue) =>
        new RevertCommand(Bytes.Of("a/"), to, unchangedSince).ToBytes();

    private KvResult Apply(byte[] command)
    {
        KvResult result = new Step(command).ApplyTo(_store);
        Assert.Equal(KvStatus.Done, result.Status);
        return result;
    }

    private KvResult AssertRefused(KvStatus status, byte[] command)
    {
        (long revision, string items) = (View.Revision, Items);
        KvResult result = new Step(command).ApplyTo(_store);
        Assert.Equal((status, revision, items), (result.Status, View.Revision, Items));
        return result;
    }

    private void Put(string key, string value, LeaseBinding lease = default) =>
        Apply(PutCommand.Encode(Bytes.Of(key), Bytes.Of(value), lease: lease));

    private void Set(string setting, long value) => Apply(StoreWriting.Setting(setting, value));

    private LeaseBinding Grant(long id)
    {
        Apply(new GrantLeaseCommand(id, TtlMs: 60_000).ToBytes());
        return LeaseBinding.Of(id);
    }
}
