namespace RaftStore.Services.Watches;

/// <summary>
/// Wakes the watches of a change that many of them report. They take turns with the node's other work, so that no
/// other watch or request waits for all of them (ADR 43).
/// </summary>
/// <remarks>
/// A round wakes each watch once. If a group gets more changes during its round, its writers are quicker than its
/// watches. Only then does it batch: its next round waits, and carries all changes since.
/// </remarks>
/// <param name="groups">The groups for which <see cref="WatchGroup.PublishToMany"/> returned true.</param>
internal sealed class FanOut(LocalNode host, List<WatchGroup> groups)
{
    /// <summary>So many watches are woken at once. A change for no more of them needs no fan-out.</summary>
    public const int WatchesPerTurn = 8;

    /// <summary>A larger round has longer turns, because on a busy node each turn waits behind all requests.</summary>
    private const int MaxTurns = 64;

    /// <summary>
    /// A batch lasts a millisecond for so many watches. A watch takes about 20 µs, however many changes it receives, so
    /// rounds then take a tenth of a core.
    /// </summary>
    private const int WatchesPerMs = 5;

    private const int MaxBatchMs = 250;

    private readonly List<WatchStream> _round = [];

    public void Start() => host.Supervisor.Start(Job.WatchDispatch, RunAsync, _ => WakeAll());

    private async Task RunAsync()
    {
        // Leave the hub's thread, which holds its lock.
        await Task.Yield();
        while (groups.Count > 0)
        {
            groups.ForEach(group => group.BeginRound(_round));
            foreach (WatchStream[] turn in _round.Chunk(Math.Max(WatchesPerTurn, _round.Count / MaxTurns)))
            {
                Array.ForEach(turn, watch => watch.Listener?.Wake());
                await Task.Yield();
            }

            _round.Clear();
            groups.RemoveAll(group => group.TryEndFanOut());
            if (groups.Count > 0)
            {
                await host.DelayAsync(Math.Clamp(groups.Sum(group => group.Members) / WatchesPerMs, 1, MaxBatchMs));
            }
        }
    }

    /// <summary>Ends the fan-out after a failure, so that no watch misses its wake.</summary>
    private void WakeAll()
    {
        foreach (WatchGroup group in groups)
        {
            while (!group.TryEndFanOut())
            {
                group.BeginRound(_round);
            }
        }

        _round.ForEach(watch => watch.Listener?.Wake());
    }
}
