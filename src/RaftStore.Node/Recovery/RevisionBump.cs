namespace RaftStore.Node.Recovery;

/// <summary>
/// Chooses the revision at which a store continues after a restore, a recovery or an import. Clients may still hold
/// revisions, fencing tokens and lease ids from the abandoned history, so these numbers must never be reused.
/// </summary>
/// <remarks>
/// The old cluster may have accepted more writes after the backup, and the same backup may have been restored before.
/// This node cannot know which revisions other clusters have used, so it derives the new revision from the wall clock.
/// The new revision exceeds all revisions of a previously restored cluster, as long as that cluster averaged fewer than
/// <see cref="RevisionsPerMs"/> revisions per millisecond.
/// </remarks>
public static class RevisionBump
{
    /// <summary>The error message for a revision that is too high.</summary>
    public const string TooHigh =
        "The revision would come too close to 2^53, the highest number that many JSON readers can hold.";

    /// <summary>
    /// The largest revision increase that an operator may request. This limit leaves headroom below
    /// <see cref="BumpRevisionCommand.MaxRevision"/> for later restores.
    /// </summary>
    public const long MaxRequested = 1L << 50;

    /// <summary>
    /// The lower bound for a revision derived from the wall clock, in case the machine's clock was never set. At 1,600
    /// writes per second, a cluster takes a week to use a billion revisions.
    /// </summary>
    private const long MinClock = 1_000_000_000;

    /// <summary>
    /// The factor that converts wall-clock milliseconds to a revision. With 200 revisions per millisecond, the derived
    /// revision stays below 10^14 until 2040. Numbers from 10^14 upwards are a problem for etcd clients written in Lua,
    /// because Lua 5.1 prints them with an exponent.
    /// </summary>
    private const long RevisionsPerMs = 200;

    /// <summary>The start of 2025, in Unix milliseconds.</summary>
    private const long EpochMs = 1_735_689_600_000;

    /// <summary>Returns a revision or log index above any that the old history may have used.</summary>
    /// <param name="last">The old history's last known revision or log index; at least 0.</param>
    /// <param name="unixTimeMs">The wall clock.</param>
    /// <param name="bump">
    /// The amount to add to the last known revision or index, at least 0; null to derive the amount from the wall
    /// clock.
    /// </param>
    /// <returns>
    /// Null if the result would exceed <see cref="BumpRevisionCommand.MaxRevision"/>, or the bump exceeds
    /// <see cref="MaxRequested"/>.
    /// </returns>
    public static long? Above(long last, long unixTimeMs, long? bump = null)
    {
        // If the old revision is higher than the revision derived from the clock, add the two. Because the sum depends
        // on the clock, two restores of the same backup start at different revisions.
        long clock = Math.Max(MinClock, (unixTimeMs - EpochMs) * RevisionsPerMs);
        Int128 above = bump is null && clock > Math.Max(last, MinClock) ? clock : (Int128)last + (bump ?? clock);
        return above > BumpRevisionCommand.MaxRevision || bump > MaxRequested ? null : (long)above;
    }
}
