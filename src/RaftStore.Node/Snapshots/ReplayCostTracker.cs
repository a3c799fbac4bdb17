using RaftStore.Node.Loop;

namespace RaftStore.Node.Snapshots;

/// <summary>
/// Tracks how much work a restart would need to replay the log since the last snapshot, as counted by
/// <see cref="KvStore.Steps"/> and <see cref="KvStore.DecodedBytes"/>. Event loop only.
/// </summary>
/// <param name="sampleIntervalMs">How often the owner calls <see cref="Sample"/>.</param>
internal sealed class ReplayCostTracker(LoopContext context, long sampleIntervalMs)
{
    /// <summary>
    /// During a burst of writes, such as an import, the replay cost that triggers a snapshot is multiplied by this
    /// factor. A snapshot taken during a burst would slow down the writes and soon be out of date.
    /// </summary>
    private const int BurstFactor = 4;

    /// <summary>
    /// Writes count as a burst if, at their current rate, they would trigger a snapshot within this many milliseconds.
    /// </summary>
    private const long BurstWindowMs = 20_000;

    /// <summary>
    /// A burst ends once the write rate has been below the burst threshold for this many milliseconds.
    /// </summary>
    private const long BurstPauseMs = 1_000;

    private long _savedSteps;
    private long _savedDecodedBytes;
    private long _sampledSteps;
    private long _burstEndMs = long.MinValue;

    /// <summary>
    /// True if replay would be slow enough to justify a snapshot; see <see cref="NodeOptions.SnapshotSteps"/>.
    /// </summary>
    public bool IsSlowToReplay(KvStore store)
    {
        // A log of values that compress very well is short, but slow to replay. Count them as the quota does.
        long chargedBytes = (store.DecodedBytes - _savedDecodedBytes) / KvLimits.MaxCompressionRatio;
        if (chargedBytes > Math.Max(context.Options.SnapshotLogBytes, store.SnapshotBytes))
        {
            return true;
        }

        long maxSteps = Math.Max(context.Options.SnapshotSteps, store.VersionCount / 2);
        if (context.NowMs < _burstEndMs)
        {
            maxSteps *= BurstFactor;
        }

        return store.Steps - _savedSteps > maxSteps;
    }

    /// <summary>Measures the write rate since the last call, to detect a burst.</summary>
    public void Sample(KvStore store)
    {
        long stepsPerWindow = (store.Steps - _sampledSteps) * (BurstWindowMs / sampleIntervalMs);
        _sampledSteps = store.Steps;
        if (stepsPerWindow > context.Options.SnapshotSteps)
        {
            _burstEndMs = context.NowMs + BurstPauseMs;
        }
    }

    /// <summary>Counts only the store's future work, because a snapshot holds the result of the earlier work.</summary>
    /// <param name="store">Null for a store that is being loaded, which will count its work from 0.</param>
    public void Restart(KvStore? store)
    {
        _savedSteps = store?.Steps ?? 0;
        _savedDecodedBytes = store?.DecodedBytes ?? 0;
    }
}
