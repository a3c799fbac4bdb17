using RaftStore.Raft;

namespace RaftStore.Backup.Tests;

/// <summary>
/// Which backups survive if the policy is applied after each new one. The rules are those of <c>restic forget</c>.
/// </summary>
public sealed class RetentionPolicyTests
{
    private static readonly RetentionPolicy Default = new(Last: 24, Hourly: 24, Daily: 7, Weekly: 4);
    private static readonly DateTime Monday = new(2026, 3, 2, 0, 0, 0, DateTimeKind.Utc);

    private IReadOnlyList<ArchiveFile> _kept = [];
    private long _revision;

    [Fact]
    public void Select_HourlyBackupsForSixWeeks_KeepsADayOfThemThenDaysThenSundays()
    {
        Take(Default, Hours(Monday, (42 * 24) + 12));

        Assert.Equal(
            "03-29 23, 04-05 23, 04-07 23, 04-08 23, 04-09 23, 04-10 23, 04-11 23, 04-12 12",
            Describe(_kept.Take(8))
        );
        Assert.Equal(7 + 24, _kept.Count);
    }

    [Theory]
    [InlineData(2, 0, 0, 0, "03-09 00, 03-09 01")]
    [InlineData(1, 3, 0, 0, "03-08 23, 03-09 00, 03-09 01")]
    [InlineData(1, 0, 3, 0, "03-07 23, 03-08 23, 03-09 01")]
    [InlineData(1, 0, 0, 3, "03-08 23, 03-09 01")]
    public void Select_OneRule_KeepsTheLastBackupOfEachPeriod(
        int last,
        int hourly,
        int daily,
        int weekly,
        string expected
    )
    {
        Take(new RetentionPolicy(last, hourly, daily, weekly), Hours(Monday, (7 * 24) + 2));

        Assert.Equal(expected, Describe(_kept));
    }

    [Theory]
    [InlineData(10)]
    [InlineData(-50)]
    public void Select_OutageOrClockStepOfYears_CostsOnePeriodAtMost(int years)
    {
        RetentionPolicy policy = new(Last: 1, Hourly: 0, Daily: 3, Weekly: 0);
        Take(policy, Hours(Monday, 3 * 24));

        Take(policy, Hours(Monday.AddYears(years), 5));

        Assert.EndsWith("03-03 23, 03-04 23, 03-02 04", Describe(_kept));
    }

    [Theory]
    [InlineData(10)]
    [InlineData(-50)]
    public void Select_ClockWasWrongForDays_DisplacesNoLaterBackup(int years)
    {
        RetentionPolicy policy = new(Last: 1, Hourly: 0, Daily: 3, Weekly: 0);
        Take(policy, Hours(Monday.AddYears(years), 10 * 24));

        Take(policy, Hours(Monday, 4 * 24));

        Assert.Equal("03-03 23, 03-04 23, 03-05 23", Describe(_kept.Where(backup => backup.Time.Year == Monday.Year)));
        Assert.InRange(_kept.Count, 3, 6);
    }

    private static IEnumerable<DateTime> Hours(DateTime start, int count) =>
        Enumerable.Range(0, count).Select(hour => start.AddHours(hour));

    private static string Describe(IEnumerable<ArchiveFile> backups) =>
        string.Join(", ", backups.Select(backup => backup.Time.ToString("MM-dd HH")));

    private void Take(RetentionPolicy policy, IEnumerable<DateTime> times)
    {
        foreach (DateTime time in times)
        {
            _kept = policy.Select([
                .. _kept,
                new ArchiveFile(new ClusterId(1), ++_revision, time, After: null, KeyId: null),
            ]);
        }
    }
}
