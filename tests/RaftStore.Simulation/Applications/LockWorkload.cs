using RaftStore.Client;
using RaftStore.Simulation.Faults;
using RaftStore.Simulation.Time;
using RaftStore.Simulation.Tracing;

namespace RaftStore.Simulation.Applications;

/// <summary>Takes a lock that all applications share, and makes fenced writes.</summary>
internal sealed class LockWorkload
{
    private const string Name = Application.Prefix + "lock";
    private const string FencedKey = Application.Prefix + "fenced";

    private readonly Application _app;
    private readonly KeyWorkload _writer;
    private (long Token, CancellationToken Lost)? _held;
    private long _committedToken;

    public LockWorkload(Application app, KeyWorkload writer)
    {
        (_app, _writer) = (app, writer);
        app.Keys.Changed += OnChanged;
        app.Keys.Committed += () =>
        {
            _committedToken = app.Keys.View.Locks.Holder(Encoding.UTF8.GetBytes(Name))?.Token ?? 0;
            CheckHolder();
        };
    }

    public static bool HasClaims(CommittedKeys keys) =>
        keys.View.Locks.Holder(Encoding.UTF8.GetBytes(Name)) is not null;

    /// <summary>Short enough to expire during a fault.</summary>
    public static LockOptions DrawOptions(RandomStream random) =>
        new() { Ttl = TimeSpan.FromMilliseconds(random.Between(1_000, 3_000)) };

    public Task RunAsync() => _app.RepeatAsync(maxPauseMs: 300, async () =>
        {
            TimeSpan wait = _app.Random.OneIn(4)
                ? TimeSpan.Zero
                : TimeSpan.FromMilliseconds(_app.Random.Between(1, 5_000));
            wait = _app.IsCalm ? Timeout.InfiniteTimeSpan : wait;
            LockOptions options = DrawOptions(_app.Random);
            if (
                await _app.CallAsync("lock", caller =>
                    _app.Client.Locks.TryAcquireAsync(Name, wait, options, caller)
                ) is
                { Value: { } handle }
            )
            {
                await HoldAsync(handle);
            }
        });

    private async Task HoldAsync(ILockHandle handle)
    {
        bool isCalm = _app.IsCalm;
        CancellationToken lost = handle.Lost;
        _held = (handle.Fence.Token, lost);
        _app.Coverage.Hit("lock acquired");
        CheckHolder();
        if (_app.Phase == ApplicationPhase.Faulty && _app.Random.OneIn(4))
        {
            // Random partitions rarely hit a holder for longer than its TTL.
            _app.Machine.Cut(_app.Machine.World.Machines, _app.Random.Between(2_000, ApplicationFaults.MaxFaultMs));
        }

        // The last write may come after the lock is lost, as in a program that checks Lost too rarely.
        for (long writes = _app.Random.Between(1, 6); writes > 0 && !lost.IsCancellationRequested; writes--)
        {
            await _app.Machine.DelayAsync(_app.Random.Between(1, 500));
            await _writer.PutAsync(FencedKey, new PutOptions { Fence = handle.Fence });
        }

        SimAssert.That(
            !isCalm || !lost.IsCancellationRequested,
            $"{_app.Machine.Name} loses its lock after the faults"
        );
        _app.Coverage.Hit("lock lost", lost.IsCancellationRequested ? 1 : 0);
        await handle.DisposeAsync();
        if (_app.Random.OneIn(2))
        {
            await _writer.PutAsync(FencedKey, new PutOptions { Fence = handle.Fence });
        }
    }

    /// <summary>
    /// Lost is cancelled before the cluster ends a claim, so before anybody else can get the lock. That includes a
    /// release.
    /// </summary>
    private void CheckHolder()
    {
        if (_held is { Lost.IsCancellationRequested: false, Token: var token } && !_app.Machine.IsPaused)
        {
            SimAssert.That(
                token == _committedToken,
                $"{_app.Machine.Name} believes that it holds token {token}, but the lock has token {_committedToken}"
            );
        }
    }

    /// <summary>
    /// A fenced write takes effect only while its token holds the lock. The token is the end of the value.
    /// </summary>
    private void OnChanged(KeyVersion change) =>
        SimAssert.That(
            change.Key != FencedKey || change.Value!.EndsWith($" {_committedToken}"),
            $"the fenced write '{change.Value}' takes effect while the lock has token {_committedToken}"
        );
}
