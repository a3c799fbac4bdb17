namespace RaftStore.Backup;

/// <summary>
/// Which full backups to keep. A backup is kept if any rule selects it, as with restic's <c>--keep-last</c>,
/// <c>--keep-hourly</c> and so on.
/// </summary>
/// <remarks>
/// Periods are in UTC, and a week starts on Monday. A period without a backup does not count, so no backup is deleted
/// just for its age.
/// </remarks>
/// <param name="Last">How many of the newest backups to keep; at least 1.</param>
/// <param name="Hourly">For how many hours to keep the last backup of the hour; 0 turns the rule off.</param>
/// <param name="Daily">The same for days.</param>
/// <param name="Weekly">The same for weeks.</param>
public sealed record RetentionPolicy(int Last, int Hourly, int Daily, int Weekly)
{
    /// <summary>Returns the backups to keep, in the given order.</summary>
    /// <param name="verifiedOldestFirst">
    /// The verified backups, ordered by revision. Unlike their times, this order does not depend on a clock.
    /// </param>
    public IReadOnlyList<ArchiveFile> Select(IReadOnlyList<ArchiveFile> verifiedOldestFirst)
    {
        HashSet<ArchiveFile> kept = [.. verifiedOldestFirst.TakeLast(Last)];

        // If a backup is dated after the newest one, either its clock was ahead or the newest one's is behind. Nothing
        // here tells which, so such backups are counted separately, and neither group can displace the other.
        foreach (
            IGrouping<bool, ArchiveFile> backups in verifiedOldestFirst.GroupBy(backup =>
                backup.Time > verifiedOldestFirst[^1].Time
            )
        )
        {
            kept.UnionWith(LastOfEach(backups, TimeSpan.TicksPerHour, Hourly));
            kept.UnionWith(LastOfEach(backups, TimeSpan.TicksPerDay, Daily));
            kept.UnionWith(LastOfEach(backups, 7 * TimeSpan.TicksPerDay, Weekly));
        }

        return [.. verifiedOldestFirst.Where(kept.Contains)];
    }

    // Tick 0 is the start of a Monday.
    private static IEnumerable<ArchiveFile> LastOfEach(IEnumerable<ArchiveFile> backups, long periodTicks, int count) =>
        backups
            .GroupBy(backup => backup.Time.Ticks / periodTicks)
            .OrderByDescending(period => period.Key)
            .Take(count)
            .Select(period => period.Last());
}
