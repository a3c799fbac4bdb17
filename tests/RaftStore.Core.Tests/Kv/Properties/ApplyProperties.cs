using CsCheck;
using RaftStore.Kv.Auth;
using RaftStore.Kv.Commands;
using RaftStore.Kv.Reads;
using RaftStore.Kv.Store;
using RaftStore.Kv.Tables;
using RaftStore.Kv.Tests.Support;
using RaftStore.Simulation.Clients;

namespace RaftStore.Kv.Tests.Properties;

/// <summary>
/// What holds for every log that can be decoded. A failure prints the shrunk log, and a seed for the variable
/// <c>CsCheck_Seed</c>. <c>CsCheck_Time=600</c> runs each property for ten minutes.
/// </summary>
public sealed class ApplyProperties
{
    private static readonly CommandGenerators Commands = CommandGenerators.Small;

    [Fact]
    public void Generators_EveryKindOfCommand_IsExecuted()
    {
        SortedSet<byte> missing =
        [
            .. Enumerable
                .Range(0, 256)
                .Select(kind => (byte)kind)
                .Where(kind => CommandRegistry.Find([kind]) is not null),
        ];

        // Some kinds succeed only once in hundreds of logs, so the seed is fixed.
        PCG random = new(stream: 1, seed: 1);
        Gen<Step[]> logs = Step.Logs(Commands.Any, Gen.Const(false));
        for (int i = 0; i < 10_000 && missing.Count > 0; i++)
        {
            Step[] log = logs.Generate(random, min: null, out _);
            KvStore store = new();
            missing.ExceptWith([
                .. log.Where(step => step.ApplyTo(store).Status == KvStatus.Done)
                    .SelectMany(step => KindsIn(step.Command)),
            ]);
        }

        Assert.True(
            missing.Count == 0,
            $"Add the commands of kind {string.Join(", ", missing)} to {nameof(CommandGenerators)}."
        );
    }

    [Fact]
    public void Apply_AnyLog_GivesTheSameOnANodeThatRestarts() => CheckRestarts(logs: 200);

    [Fact]
    [Trait("Category", "Extended")]
    public void Apply_ManyMoreLogs_GiveTheSameOnANodeThatRestarts() => CheckRestarts(logs: 5500);

    // The property above found this case, but does not draw it in every run.
    [Fact]
    public void Restart_WithTheLowestLeaseId_GivesTheSameState() =>
        AssertSameOnTwoNodes([
            new(new GrantLeaseCommand(long.MinValue, 60_000).ToBytes()),
            new(new ExpireLeasesCommand(Term: 1).ToBytes()),
        ]);

    [Fact]
    public void Apply_AnyTransactionOnTheLargestValues_GivesAResultThatCanBeSent()
    {
        // Values of the largest size are slow to write. So they lie between the keys that the transactions use, and are
        // only put back when they are gone.
        string[] keys = ["a", "b", "b+", "b++", "c", "d"];
        byte[][] puts =
        [
            .. keys.Select(key =>
                PutCommand.Encode(Bytes.Of(key), new byte[key.Length > 1 ? HardLimits.MaxValueBytes : 0])
            ),
        ];
        KvLimits limits = new()
        {
            MaxValueBytes = HardLimits.MaxValueBytes,
            HistoryAgeMs = 0,
            MinHistoryRevisions = 0,
        };
        CommandGenerators commands = new(
            Gen.OneOf("a", "b", "c", "d").Select(Bytes.Of),
            Gen.Const(Array.Empty<byte>())
        );
        KvStore store = Bytes.Store(limits);
        commands.Batch.Sample(
            transaction =>
            {
                foreach (
                    byte[] put in puts.Where(
                        (_, i) => !store.Current.TryGet(Bytes.Of(keys[i]), store.Current.Revision, out StoredItem _)
                    )
                )
                {
                    new Step(put).ApplyTo(store);
                }

                KvResult result = new Step(Guards.Once("key", transaction).ToArray(), Idempotency.RememberedMs).ApplyTo(
                    store
                );
                Assert.True(result.EncodedBytes <= KvResult.MaxBytes, $"the result has {result.EncodedBytes} bytes");
            },
            iter: 80,
            threads: 1,
            print: Convert.ToHexString
        );
    }

    [Fact]
    public void Apply_AnyRequest_ChangesAndRevealsOnlyPermittedKeys() => CheckPermissions(logs: 300);

    [Fact]
    [Trait("Category", "Extended")]
    public void Apply_ManyMoreRequests_ChangeAndRevealOnlyPermittedKeys() => CheckPermissions(logs: 9000);

    private static void CheckRestarts(int logs) =>
        Step.Logs(Commands.Any, Gen.Bool).Sample(AssertSameOnTwoNodes, iter: logs, threads: 1, print: Step.Print);

    private static void CheckPermissions(int logs)
    {
        Gen<byte[]> commands = Gen.OneOf(Commands.Any, CommandGenerators.Guarded(Commands.Coordination));
        Step.Logs(commands, Gen.Const(true))
            .Sample(
                log =>
                {
                    KvStore store = new();
                    foreach (Step step in log)
                    {
                        using KvReader reader = store.OpenReader()!;
                        KvView before = reader.View;
                        KvResult result = step.ApplyTo(store);
                        if (CommandRegistry.Find(step.Command) is { IsRequest: true })
                        {
                            AssertPermitted(
                                before.Table<AuthView>().PermissionsOf(new(SenderOf(step.Command)), nowMs: 0),
                                before,
                                store.Current,
                                result
                            );
                        }
                    }
                },
                iter: logs,
                threads: 1,
                print: Step.Print
            );
    }

    private static void AssertSameOnTwoNodes(Step[] log)
    {
        KvStore first = new();
        KvStore second = new();
        byte[] snapshot = SnapshotBytes.WriteCompressed(second);
        foreach (Step step in log)
        {
            KvView before = first.Current;
            KvResult result = step.ApplyTo(first);
            Assert.True(
                Bytes.Of(result).SequenceEqual(Bytes.Of(step.ApplyTo(second, sliceVersions: 1))),
                "the results differ"
            );
            Assert.True(KvResult.TryRead(Bytes.Of(result), out _), "a follower cannot decode the result");
            Assert.True(
                result.Status is KvStatus.Done or KvStatus.ComparisonFailed
                    || first.Current.Revision == before.Revision,
                "a refusal has written"
            );
            if (step.After == NodeEvent.Snapshot)
            {
                snapshot = SnapshotBytes.WriteCompressed(second);
            }
            else if (step.After == NodeEvent.Restart)
            {
                second = SnapshotBytes.Load(snapshot);
                Array.ForEach(log[(int)second.Current.AppliedIndex..(int)first.Current.AppliedIndex], replayed =>
                    replayed.ApplyTo(second)
                );
            }

            Assert.Equal(
                (first.Current.Hash, first.Current.UsedBytes),
                (second.Current.Hash, second.Current.UsedBytes)
            );
        }

        snapshot = SnapshotBytes.Write(first.Current);
        Assert.True(
            snapshot.SequenceEqual(SnapshotBytes.Write(SnapshotBytes.Load(snapshot).Current)),
            "loading changes the snapshot"
        );
    }

    /// <summary>Judges by the two states alone, so it needs to know no command.</summary>
    private static void AssertPermitted(AccountPermissions permissions, KvView before, KvView after, KvResult result)
    {
        IEnumerable<StoredItem> written = after
            .ItemsAt(after.Revision)
            .Where(item => item.ModRevision > before.Revision);
        IEnumerable<StoredItem> deleted = before
            .ItemsAt(before.Revision)
            .Where(item => !after.TryGet(item.Key.Span, after.Revision, out _));
        Assert.All(written.Concat(deleted), item =>
            Assert.True(permissions.MayWrite(item.Key.Span), $"{Bytes.Text(item.Key)} was changed")
        );

        // A lease decides when its keys end.
        foreach (KvLease lease in before.Table<LeasesView>().All)
        {
            KvLease? now = after.Table<LeasesView>().Find(lease.Id);
            bool isChanged = (now?.RenewedMs, now?.TtlMs) != (lease.RenewedMs, lease.TtlMs);
            Assert.True(
                !isChanged || lease.Keys.All(key => permissions.MayWrite(key)),
                $"lease {lease.Id} was changed"
            );
        }

        AssertReadable(permissions, result);
    }

    private static void AssertReadable(AccountPermissions permissions, KvResult result)
    {
        if (result.Previous is { } item)
        {
            // Those who may take a lock learn who holds it, and the revisions of their own claim.
            bool isHolder =
                result.Status is KvStatus.LockHeld or KvStatus.FenceFailed
                || (result.Lease is not null && item.Value.IsEmpty);
            Assert.True(
                isHolder ? permissions.MayWrite(item.Key.Span) : permissions.MayRead(item.Key.Span),
                $"{Bytes.Text(item.Key)} was revealed"
            );
        }

        Assert.All(result.Parts, part => AssertReadable(permissions, part));
    }

    private static long SenderOf(byte[] command) =>
        CommandLayout.TryRead(command, out GuardedCommand acting) ? acting.Credential.Account : 0;

    private static byte[] KindsIn(ReadOnlySpan<byte> command) =>
        command switch
        {
            [] => [],
            _ when CommandLayout.TryRead(command, out GuardedCommand acting) => [command[0], .. KindsIn(acting.Inner)],
            _ => [command[0]],
        };
}
