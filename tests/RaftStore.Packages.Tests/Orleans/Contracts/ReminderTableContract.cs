namespace RaftStore.Orleans.Tests.Contracts;

/// <summary>What Orleans requires of a reminder table.</summary>
public abstract class ReminderTableContract : ProviderTests
{
    protected static readonly GrainId Alice = GrainId.Create("user", "alice");

    /// <summary>False if the table stores a grain id as text, and so returns another id for some grains.</summary>
    protected virtual bool KeepsEveryGrainId => true;

    [Fact]
    public async Task Upsert_NewThenAgain_ReplacesTheRowAndItsETag()
    {
        IReminderTable table = await OpenAsync();
        Assert.Null(await table.ReadRow(Alice, "wake"));
        ReminderEntry first = await UpsertAsync(table, Alice, "wake");
        Assert.Equal(Describe(first), Describe(await (await OpenAsync()).ReadRow(Alice, "wake")));

        ReminderEntry second = await UpsertAsync(table, Alice, "wake", TimeSpan.FromDays(400));

        Assert.False(string.IsNullOrEmpty(first.ETag));
        Assert.NotEqual(first.ETag, second.ETag);
        Assert.Equal(Describe(second), Describe(Assert.Single((await table.ReadRows(Alice)).Reminders)));
    }

    [Fact]
    public async Task Upsert_Race_LeavesOneRowWithItsWritersETag()
    {
        IReminderTable table = await OpenAsync();

        ReminderEntry[] written = await Task.WhenAll(
            Enumerable.Range(1, 8).Select(i => UpsertAsync(table, Alice, "wake", TimeSpan.FromHours(i)))
        );

        Assert.Distinct(written.Select(reminder => reminder.ETag));
        Assert.Contains(Describe(Assert.Single((await table.ReadRows(0, 0)).Reminders)), written.Select(Describe));
    }

    [Fact]
    public async Task Remove_ETag_MustBeCurrent()
    {
        IReminderTable table = await OpenAsync();
        ReminderEntry stale = await UpsertAsync(table, Alice, "wake");
        ReminderEntry current = await UpsertAsync(table, Alice, "wake");

        await Assert.AllAsync([stale.ETag!, "foreign", "0", ""], async etag =>
            Assert.False(await table.RemoveRow(Alice, "wake", etag))
        );
        Assert.True(await table.RemoveRow(Alice, "wake", current.ETag!));
        await Assert.AllAsync([current.ETag!, "0"], async etag =>
            Assert.False(await table.RemoveRow(Alice, "wake", etag))
        );
        Assert.Null(await table.ReadRow(Alice, "wake"));

        await UpsertAsync(table, Alice, "wake");
        await Assert.AllAsync([stale.ETag!, current.ETag!], async etag =>
            Assert.False(await table.RemoveRow(Alice, "wake", etag))
        );
    }

    [Fact]
    public async Task ReadRows_EveryPairOfBounds_ExcludesBeginIncludesEndAndWraps()
    {
        IReminderTable table = await OpenAsync();
        uint[] hashes = [0, 9, 0x10, 0x7FFF_FFFF, 0x8000_0000, uint.MaxValue];
        foreach (uint hash in hashes)
        {
            // This id carries a chosen hash. Reading gives it its real hash, so the reminder's name says which one it
            // is.
            int keyHash = unchecked((int)(hash - (Alice.Type.GetUniformHashCode() * 31)));
            GrainId grain = new(Alice.Type, IdSpan.UnsafeCreate("key"u8.ToArray(), keyHash));
            Assert.Equal(hash, grain.GetUniformHashCode());
            await UpsertAsync(table, grain, $"{hash}");
        }

        uint[] bounds = [.. hashes, 8, uint.MaxValue - 1];
        foreach ((uint begin, uint end) in bounds.SelectMany(begin => bounds.Select(end => (begin, end))))
        {
            IEnumerable<uint> expected = hashes.Where(hash =>
                begin < end ? hash > begin && hash <= end : hash > begin || hash <= end
            );
            Assert.Equal(
                expected.Select(hash => $"{hash}").Order(),
                (await table.ReadRows(begin, end)).Reminders.Select(row => row.ReminderName).Order()
            );
        }
    }

    [Fact]
    public async Task ReadRows_MoreThanOnePage_ReturnsEachRowOnce()
    {
        IReminderTable table = await OpenAsync();
        string[] names = [.. Enumerable.Range(0, ListOptions.MaxPageSize + 1).Select(i => $"{i:D4}")];
        await Parallel.ForEachAsync(names, new ParallelOptions { MaxDegreeOfParallelism = 32 }, async (name, _) =>
            await UpsertAsync(table, Alice, name)
        );

        Assert.Equal(names, (await table.ReadRows(0, 0)).Reminders.Select(row => row.ReminderName).Order());
    }

    [Fact]
    public async Task Rows_AwkwardKeysAndNames_StayApart()
    {
        IReminderTable table = await OpenAsync();
        string[] texts = ["a", "a/b", "a%2Fb", "..", "\"ü\",\0", new string('/', 20_000), new string('/', 20_001)];
        GrainId[] grains = [.. texts.Select(key => GrainId.Create("user", key))];

        foreach (GrainId grain in grains)
        {
            ReminderEntry[] written = await Task.WhenAll(texts.Select(name => UpsertAsync(table, grain, name)));
            Assert.Equal(
                written.Select(Describe).Order(StringComparer.Ordinal),
                (await table.ReadRows(grain)).Reminders.Select(Describe).Order(StringComparer.Ordinal)
            );
        }

        Assert.Equal(texts.Length * texts.Length, (await table.ReadRows(0, 0)).Reminders.Count);
    }

    [Fact]
    public async Task ReadRow_SlashInTheTypeOrBinaryKey_ReturnsTheSameGrainId()
    {
        IReminderTable table = await OpenAsync();

        foreach (
            GrainId grain in new[]
            {
                GrainId.Create("shop/user", "alice"),
                new GrainId(Alice.Type, new IdSpan([0xFF, 0xFE])),
            }
        )
        {
            await UpsertAsync(table, grain, "wake");
            Assert.Equal(KeepsEveryGrainId, (await table.ReadRow(grain, "wake"))!.GrainId == grain);
        }
    }

    [Fact]
    public async Task Tables_OtherServiceOrCluster_AreSharedOnlyWithinAService()
    {
        IReminderTable table = await OpenAsync();
        IReminderTable[] others = [await OpenAsync(ServiceId + "2"), await OpenAsync(ServiceId + "/0")];
        await Task.WhenAll(others.Select(other => UpsertAsync(other, Alice, "theirs")));
        await UpsertAsync(table, Alice, "ours");

        Assert.Equal(
            "ours",
            Assert.Single((await (await OpenAsync(clusterId: "green")).ReadRows(0, 0)).Reminders).ReminderName
        );
        await table.TestOnlyClearTable();

        Assert.Empty((await table.ReadRows(0, 0)).Reminders);
        await Assert.AllAsync(others, async other =>
            Assert.Equal("theirs", Assert.Single((await other.ReadRows(0, 0)).Reminders).ReminderName)
        );
    }

    protected static async Task<ReminderEntry> UpsertAsync(
        IReminderTable table,
        GrainId grain,
        string name,
        TimeSpan? period = null
    )
    {
        DateTime start = new DateTime(2026, 1, 1, 12, 0, 0, DateTimeKind.Utc).AddTicks(1234567);
        ReminderEntry reminder = new()
        {
            GrainId = grain,
            ReminderName = name,
            StartAt = start,
            Period = period ?? TimeSpan.FromTicks(600_000_001),
        };
        reminder.ETag = await table.UpsertRow(reminder);
        return reminder;
    }

    protected abstract Task<Action<ISiloBuilder>> SiloAsync();

    protected async Task<IReminderTable> OpenAsync(string? serviceId = null, string clusterId = "blue")
    {
        IReminderTable table = Silo(await SiloAsync(), serviceId, clusterId).GetRequiredService<IReminderTable>();
        await table.StartAsync();
        return table;
    }

    private static string Describe(ReminderEntry? row) =>
        $"{row?.GrainId} {row?.ReminderName} {row?.StartAt:O} {row?.Period} {row?.ETag}";
}
