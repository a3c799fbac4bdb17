using System.Buffers;
using RaftStore.Kv.Archive;
using RaftStore.Kv.Commands;
using RaftStore.Kv.Mvcc;
using RaftStore.Kv.Reads;
using RaftStore.Kv.Snapshots;
using RaftStore.Kv.State;
using RaftStore.Kv.Store;
using RaftStore.Kv.Tests.Export;
using RaftStore.Kv.Tests.Properties;
using RaftStore.Kv.Tests.Support;
using RaftStore.Simulation.Retentions;
using RaftStore.Simulation.Time;

namespace RaftStore.Kv.Tests.History;

/// <summary>Random logs with retentions and erasures, on stores whose memory is handled in different ways.</summary>
public sealed class RetentionModelTests : IDisposable
{
    private const int Entries = 1200;

    private readonly HashSet<string> _covered = [];
    private readonly RetentionModel _model;

    public RetentionModelTests() => _model = new(point => _covered.Add(point));

    public static TheoryData<ulong> Seeds =>
        [
            .. Enumerable
                .Range(1, int.Parse(Environment.GetEnvironmentVariable("RETENTION_SEEDS") ?? "6"))
                .Select(seed => (ulong)seed),
        ];

    public void Dispose() => _model.Dispose();

    [Theory]
    [MemberData(nameof(Seeds))]
    public void Reads_OnStoresThatMoveVersionsOrRestart_AreExactOrRefused(ulong seed)
    {
        RandomStream random = new(seed, "test");
        RetentionCommands commands = new(random);
        using KvStore moving = new(
            new KvState(KvLimits.Default, versions: new VersionStore(segmentBytes: 512)) { Rules = RulesVersion.None }
        );
        KvStore restarting = KvStore.ForNewLog();
        KvReader slow = moving.OpenReader()!;
        foreach (Step step in Log(random, commands))
        {
            byte[] result = Bytes.Of(_model.Apply(_model.View.ClusterTimeMs + step.ElapsedMs, step.Command));
            Assert.Equal(result, Bytes.Of(step.ApplyTo(moving)));
            Assert.Equal(result, Bytes.Of(step.ApplyTo(restarting, sliceVersions: 1)));
            if (random.OneIn(25))
            {
                using KvStore old = restarting;
                restarting = SnapshotBytes.Reload(old);
            }

            Assert.All([moving.Current, restarting.Current], view =>
                Assert.Equal((_model.View.Hash, _model.View.UsedBytes), (view.Hash, view.UsedBytes))
            );
            Assert.InRange(moving.Current.UsedBytes, 0, RetentionCommands.QuotaBytes * 1.05);
            using KvReader restarted = restarting.OpenReader()!;
            Array.ForEach([slow, restarted], reader => Check(reader, commands));
            if (random.OneIn(20))
            {
                // An old reader must still have its whole state, which these two check against its hash.
                slow.WriteSnapshot(new ArrayBufferWriter<byte>());
                using KvStore imported = StateExporterTests.Copy(slow, () => { }).Store;
                using KvStore reloaded = SnapshotBytes.Reload(imported);
                using KvReader exported = reloaded.OpenReader()!;
                Assert.Equal(exported.View.Revision, exported.View.Past.Oldest(KvRange.Prefix(Bytes.Of("a/"))));
                slow.Dispose();
                slow = moving.OpenReader()!;
            }
        }

        slow.Dispose();
        restarting.Dispose();
        Assert.Contains("revision read from a retention", _covered);
    }

    [Theory]
    [MemberData(nameof(Seeds))]
    public void Restore_OfABackupAndItsChanges_KeepsWhatRetentionsOwe(ulong seed)
    {
        RandomStream random = new(seed, "test");
        RetentionCommands commands = new(random);
        using KvStore store = KvStore.ForNewLog();
        byte[] backup = SnapshotBytes.Write(store.Current);
        List<byte[]> lists = [];
        KvReader unarchived = store.OpenReader(ReaderKind.Node)!;
        foreach (Step step in Log(random, commands))
        {
            _model.Apply(_model.View.ClusterTimeMs + step.ElapsedMs, step.Command);
            step.ApplyTo(store);
            if (!random.OneIn(15))
            {
                continue;
            }

            using (KvReader previous = unarchived)
            {
                using KvReader reader = store.OpenReader(ReaderKind.Node, previous)!;
                unarchived = store.OpenReader(ReaderKind.Node)!;
                if (previous.View.Revision < reader.View.Past.ErasedBefore(KvRange.From(default)))
                {
                    backup = SnapshotBytes.Write(store.Current);
                    lists.Clear();
                }
                else
                {
                    ArrayBufferWriter<byte> list = new();
                    _ = ChangeArchiveWriter.Write(reader, previous.View.Revision, nowMs: 1, previous: "", list).Sum();
                    lists.Add(list.WrittenSpan.ToArray());
                }
            }

            using KvStore restored = SnapshotBytes.Load(backup, SnapshotLoadMode.Restore);
            ChangeArchiveReplayer replayer = new(restored, ReplayTarget.End);
            foreach (Queue<byte[]> blocks in lists.Select(list => new Queue<byte[]>([list, []])))
            {
                replayer.Apply(new ChangeArchiveReader(() => blocks.Dequeue()));
            }

            replayer.Finish();
            restored.Fork(store.Current.AppliedIndex, store.Current.Revision);
            Assert.Equal(Retentions(store), Retentions(restored));
            using KvStore started = SnapshotBytes.Reload(restored);
            using KvReader check = started.OpenReader()!;
            for (int i = 0; i < 20; i++)
            {
                Check(check, commands);
            }
        }

        unarchived.Dispose();
        Assert.Contains("revision read from a retention", _covered);

        static IEnumerable<string> Retentions(KvStore store) =>
            store.Current.Past.Retentions.All.Select(one =>
                $"{Bytes.Text(one.Range.Start)} {one.AgeMs} {one.MaxBytes}"
            );
    }

    private void Check(KvReader reader, RetentionCommands commands) =>
        _model.Check(reader, commands.NextPrefix(), commands.NextRevision(reader.View.Revision));

    private IEnumerable<Step> Log(RandomStream random, RetentionCommands commands)
    {
        yield return new(new UpgradeRulesCommand(RulesVersion.Latest).ToBytes());
        yield return new(new SetClockCommand(TimeMs: 1_800_000_000_000, IdleMs: 0).ToBytes());
        yield return new(StoreWriting.Setting("quotaBytes", RetentionCommands.QuotaBytes));
        for (int i = 0; i < Entries; i++)
        {
            IKvCommand command = random.OneIn(300)
                ? new BumpRevisionCommand(_model.View.Revision + 20)
                : commands.Next(_model.View.Revision);
            WriteGuard guard = new(OnceKey: null, Acknowledged: 0, Lock: null, Token: 0, commands.NextMessage());
            yield return new(
                GuardedCommand.Encode(default, command.Encode(), guard).ToArray(),
                ElapsedMs: random.OneIn(2) ? 0 : random.Below(20)
            );
        }
    }
}
