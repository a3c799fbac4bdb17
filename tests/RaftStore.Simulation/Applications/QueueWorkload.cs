using RaftStore.Client;
using RaftStore.DistributedLock;
using RaftStore.Simulation.Tracing;

namespace RaftStore.Simulation.Applications;

/// <summary>
/// Takes the semaphore and the reader-writer lock of RaftStore.DistributedLock. Neither may admit too many holders that
/// have not been told of a loss.
/// </summary>
internal sealed class QueueWorkload
{
    private const string Semaphore = Application.Prefix + "semaphore/";
    private const string ReaderWriterLock = Application.Prefix + "rwlock/";
    private const int Slots = 2;

    private readonly List<Holder> _holders = [];
    private readonly Dictionary<Application, QueueClient> _clients = [];

    private enum Access
    {
        Slot,
        Read,
        UpgradeableRead,
        Write,
    }

    public Task UseSemaphoreAsync(Application app) =>
        app.RepeatAsync(maxPauseMs: 300, () => HoldAsync(app, Access.Slot));

    public Task UseReaderWriterLockAsync(Application app) =>
        app.RepeatAsync(maxPauseMs: 300, () =>
            HoldAsync(app, (Access)app.Random.Between((int)Access.Read, (int)Access.Write))
        );

    private static TimeSpan DrawWait(Application app) =>
        app.IsCalm
            ? Timeout.InfiniteTimeSpan
            : TimeSpan.FromMilliseconds(app.Random.OneIn(4) ? 0 : app.Random.Between(1, 5_000));

    private static QueueRule RuleOf(Access access) =>
        access switch
        {
            Access.Slot => QueueRule.Semaphore(Semaphore, Slots),
            Access.Read => QueueRule.Read(ReaderWriterLock),
            Access.UpgradeableRead => QueueRule.UpgradeableRead(ReaderWriterLock),
            _ => QueueRule.Write(ReaderWriterLock),
        };

    private async Task HoldAsync(Application app, Access access)
    {
        if (!_clients.TryGetValue(app, out QueueClient? queues))
        {
            LockOptions options = LockWorkload.DrawOptions(app.Random);
            _clients[app] = queues = new(app.Client, options, app.Machine, app.Machine.Scheduler, () =>
                ClientRuntime.UniqueHex(16)
            );
        }

        if (
            await app.CallAsync($"{access}", caller => queues.TryAcquireAsync(RuleOf(access), DrawWait(app), caller))
            is not { Value.Claim: { } claim }
        )
        {
            return;
        }

        Holder holder = Admit(new Holder(app.Machine, access, claim.Lost));
        await app.Machine.DelayAsync(app.Random.Between(1, 1_000));
        if (
            access == Access.UpgradeableRead
            && (
                await app.CallAsync(
                    "upgrade",
                    caller => queues.TryUpgradeAsync(ReaderWriterLock, claim, DrawWait(app), caller),
                    RaftStoreErrorCode.FenceFailed
                )
            ).Value
        )
        {
            _holders.Remove(holder);
            Admit(holder with { Access = Access.Write });
            app.Coverage.Hit("read lock upgraded");
            await app.Machine.DelayAsync(app.Random.Between(1, 500));
        }

        await claim.DisposeAsync();
    }

    private Holder Admit(Holder holder)
    {
        _holders.Add(holder);
        _holders.RemoveAll(other => other.Lost.IsCancellationRequested);
        ILookup<Access, string> held = _holders
            .Where(other => !other.Machine.IsPaused)
            .ToLookup(other => other.Access, other => other.Machine.Name);
        (int slots, int readers, int upgradeable, int writers) = (
            held[Access.Slot].Count(),
            held[Access.Read].Count(),
            held[Access.UpgradeableRead].Count(),
            held[Access.Write].Count()
        );
        SimAssert.That(
            slots <= Slots && upgradeable + writers <= 1 && (writers == 0 || readers == 0),
            $"too many are admitted: {string.Join("; ", held.Select(names => $"{names.Key}: {string.Join(", ", names)}"))}"
        );
        holder.Machine.World.Coverage.Hit("semaphore full", holder.Access == Access.Slot && slots == Slots ? 1 : 0);
        return holder;
    }

    private sealed record Holder(ClientMachine Machine, Access Access, CancellationToken Lost);
}
