using RaftStore.Kv.Commands;

namespace RaftStore.Node.Recovery;

/// <summary>Chooses where revisions continue after a restore, a recovery or an import. Clients remember revisions, fencing tokens and lease ids of the
/// history that was given up. None of those may be given out again.</summary>
/// <remarks>The old history may have gone on for a while, and the same backup may have been restored before. Nothing records either, so the clock stands in:
/// a later fork continues above an earlier one, if that made fewer than <see cref="RevisionsPerMs"/> revisions a millisecond in between.</remarks>
public static class HistoryFork
{
    /// <summary>What to tell somebody who asks for too high a revision.</summary>
    public const string TooHigh = "The revision would come too close to 2^53, the highest number that many JSON readers can hold.";

    /// <summary>The most that anybody may ask for. It leaves room below <see cref="BumpRevisionCommand.MaxRevision"/> for later restores.</summary>
    public const long MaxRequested = 1L << 50;

    /// <summary>Stands in for a clock that was never set: a week at 1,600 writes a second.</summary>
    private const long MinClock = 1_000_000_000;

    /// <summary>With this, revisions stay below 10^14 until 2040. Lua 5.1 prints larger numbers with an exponent, and some etcd clients use it.</summary>
    private const long RevisionsPerMs = 200;

    /// <summary>The start of 2025, in Unix milliseconds.</summary>
    private const long EpochMs = 1_735_689_600_000;

    /// <summary>A number above all that the old history can have reached.</summary>
    /// <param name="last">Its last known revision, or log index; at least 0.</param>
    /// <param name="unixTimeMs">The wall clock.</param>
    /// <param name="bump">The operator's own choice of the distance, at least 0; null for none.</param>
    /// <returns>Null if that is above <see cref="BumpRevisionCommand.MaxRevision"/>, or the distance above <see cref="MaxRequested"/>.</returns>
    public static long? Above(long last, long unixTimeMs, long? bump = null)
    {
        // Also a history that is ahead of the clock must continue from another number each time.
        long clock = Math.Max(MinClock, (unixTimeMs - EpochMs) * RevisionsPerMs);
        Int128 above = bump is null && clock > Math.Max(last, MinClock) ? clock : (Int128)last + (bump ?? clock);
        return above > BumpRevisionCommand.MaxRevision || bump > MaxRequested ? null : (long)above;
    }
}
