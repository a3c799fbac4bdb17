using System.Net;
using Orleans.Messaging;

namespace RaftStore.Orleans.Tests.Contracts;

/// <summary>What Orleans requires of a membership table and its gateway list.</summary>
public abstract class MembershipTableContract : ProviderTests
{
    protected static readonly DateTime Noon = new DateTime(2026, 1, 1, 12, 0, 0, DateTimeKind.Utc).AddTicks(1234567);

    [Fact]
    public async Task Insert_CurrentVersion_KeepsEveryFieldAndRaisesTheVersionByOne()
    {
        IMembershipTable table = await OpenAsync();
        MembershipTableData empty = await table.ReadAllAsync();
        MembershipEntry silo = Row(1);
        silo.SiloAddress = SiloAddress.New(IPAddress.Parse("fd00::7"), 11111, 5);
        silo.AddSuspector(Address(2), Noon.AddSeconds(1));

        Assert.True(await table.InsertRowAsync(silo, empty.Version.Next()));

        MembershipTableData read = await (await OpenAsync()).ReadAllAsync();
        Assert.Empty(empty.Members);
        Assert.Equal(Describe(silo), Describe(Assert.Single(read.Members).Item1));
        Assert.Equal(empty.Version.Version + 1, read.Version.Version);
        Assert.NotEqual(empty.Version.VersionEtag, read.Version.VersionEtag);
    }

    [Fact]
    public async Task Update_CurrentETags_ReplacesTheRowAndRaisesTheVersionByOne()
    {
        MembershipEntry suspected = Row(1);
        suspected.AddSuspector(Address(2), Noon);
        IMembershipTable table = await OpenAsync(suspected, Row(2));
        MembershipTableData before = await table.ReadAllAsync();

        Assert.True(
            await table.UpdateRowAsync(Row(1, SiloStatus.ShuttingDown), ETag(before, 1), before.Version.Next())
        );

        MembershipTableData after = await table.ReadAllAsync();
        Assert.Equal(
            [Describe(Row(1, SiloStatus.ShuttingDown)), Describe(Row(2))],
            after.Members.Select(member => Describe(member.Item1)).Order()
        );
        Assert.Equal(before.Version.Version + 1, after.Version.Version);
    }

    [Fact]
    public async Task Write_StaleDuplicateOrMissing_ReturnsFalseAndChangesNothing()
    {
        IMembershipTable table = await OpenAsync(Row(1));
        MembershipTableData stale = await table.ReadAllAsync();
        Assert.True(await table.UpdateRowAsync(Row(1, SiloStatus.ShuttingDown), ETag(stale, 1), stale.Version.Next()));
        MembershipTableData current = await table.ReadAllAsync();

        Assert.False(await table.InsertRowAsync(Row(2), stale.Version.Next()));
        Assert.False(await table.InsertRowAsync(Row(2), new TableVersion(current.Version.Version + 1, "foreign")));
        Assert.False(await table.InsertRowAsync(Row(1, SiloStatus.Dead), current.Version.Next()));
        Assert.False(await table.UpdateRowAsync(Row(1, SiloStatus.Dead), ETag(current, 1), stale.Version.Next()));
        Assert.False(await table.UpdateRowAsync(Row(1, SiloStatus.Dead), ETag(stale, 1), current.Version.Next()));
        Assert.False(await table.UpdateRowAsync(Row(2), ETag(current, 1), current.Version.Next()));
        Assert.False(await table.UpdateRowAsync(Row(2), "0", current.Version.Next()));
        Assert.Equal(Describe(current), Describe(await table.ReadAllAsync()));
    }

    [Fact]
    public async Task Update_RaceOnDifferentRows_HasOneWinner()
    {
        IMembershipTable[] tables =
        [
            await OpenAsync([.. Enumerable.Range(0, 8).Select(i => Row(i))]),
            await OpenAsync(),
        ];
        MembershipTableData before = await tables[0].ReadAllAsync();

        bool[] won = await Task.WhenAll(
            Enumerable
                .Range(0, 8)
                .Select(i =>
                    tables[i % 2].UpdateRowAsync(Row(i, SiloStatus.Dead), ETag(before, i), before.Version.Next())
                )
        );

        MembershipTableData after = await tables[1].ReadAllAsync();
        Assert.Single(won, true);
        Assert.Equal(
            Address(Array.IndexOf(won, true)),
            Assert.Single(after.Members, member => member.Item1.Status == SiloStatus.Dead).Item1.SiloAddress
        );
        Assert.Equal(before.Version.Version + 1, after.Version.Version);
    }

    [Fact]
    public async Task Heartbeat_OfALiveSilo_ChangesOnlyItsTimeAndKeepsETagsValid()
    {
        IMembershipTable table = await OpenAsync(Row(1));
        MembershipTableData before = await table.ReadAllAsync();
        MembershipEntry expected = Row(1);
        expected.IAmAliveTime = Noon.AddMinutes(1);

        await table.UpdateIAmAliveAsync(Heartbeat(1, expected.IAmAliveTime));

        MembershipTableData after = await table.ReadAllAsync();
        Assert.Equal(Describe(expected), Describe(Assert.Single(after.Members).Item1));
        Assert.Equal(Describe(after), Describe(await table.ReadRowAsync(Address(1))));
        Assert.Equal(before.Version, after.Version);
        Assert.True(await table.UpdateRowAsync(Row(1, SiloStatus.Dead), ETag(before, 1), before.Version.Next()));
    }

    [Fact]
    public async Task ReadRow_PresentOrAbsent_AgreesWithReadAll()
    {
        // The text of one address is a prefix of the other's.
        IMembershipTable table = await OpenAsync(Row(1), Row(10));
        MembershipTableData all = await table.ReadAllAsync();

        Assert.Equal(
            Describe(new MembershipTableData(all.TryGet(Address(1))!, all.Version)),
            Describe(await table.ReadRowAsync(Address(1)))
        );
        Assert.Equal(Describe(new MembershipTableData(all.Version)), Describe(await table.ReadRowAsync(Address(2))));
    }

    [Fact]
    public async Task Entries_ChangedByTheCaller_AreCopies()
    {
        MembershipEntry written = Row(1);
        IMembershipTable table = await OpenAsync(written);

        foreach (MembershipEntry entry in new[] { written, (await table.ReadAllAsync()).Members[0].Item1 })
        {
            entry.Status = SiloStatus.Dead;
            entry.AddSuspector(Address(2), Noon);
        }

        Assert.Equal(Describe(Row(1)), Describe((await table.ReadAllAsync()).Members[0].Item1));
    }

    [Fact]
    public async Task Initialize_Again_KeepsTheData()
    {
        IMembershipTable table = await OpenAsync(Row(1));
        string before = Describe(await table.ReadAllAsync());

        await table.InitializeMembershipTableAsync(tryInitTableVersion: true);

        Assert.Equal(before, Describe(await table.ReadAllAsync()));
    }

    [Fact]
    public async Task Tables_WithIdsThatShareAPrefix_StayApart()
    {
        IMembershipTable table = await OpenAsync(Row(1));
        IMembershipTable[] others =
        [
            await CreateAsync(ServiceId, "blue2"),
            await CreateAsync(ServiceId, "blue/silos"),
            await CreateAsync(ServiceId + "2", "blue"),
        ];
        foreach (IMembershipTable other in others)
        {
            await InsertAsync(other, Row(1, SiloStatus.Joining));
        }

        Assert.Equal(SiloStatus.Active, Assert.Single((await table.ReadAllAsync()).Members).Item1.Status);
        await table.DeleteMembershipTableEntriesAsync("blue");

        Assert.Empty((await (await OpenAsync()).ReadAllAsync()).Members);
        await Assert.AllAsync(others, async other =>
            Assert.Equal(SiloStatus.Joining, Assert.Single((await other.ReadAllAsync()).Members).Item1.Status)
        );
    }

    [Fact]
    public async Task Cleanup_Cutoff_RemovesOnlyDeadRowsThatAreStrictlyOlder()
    {
        DateTime cutoff = Noon.AddHours(1);
        MembershipEntry[] dead = [.. Enumerable.Range(1, 4).Select(i => Row(i, SiloStatus.Dead))];
        dead[1].StartTime = cutoff;
        dead[2].AddSuspector(Address(9), cutoff);
        IMembershipTable table = await OpenAsync([
            .. dead,
            Row(5),
            Row(6, SiloStatus.Joining),
            Row(7, SiloStatus.Stopping),
        ]);
        await table.UpdateIAmAliveAsync(Heartbeat(4, cutoff));

        await table.CleanupDefunctSiloEntriesAsync(new DateTimeOffset(cutoff).ToOffset(TimeSpan.FromHours(2)));
        Assert.Equal([2, 3, 4, 5, 6, 7], await GenerationsAsync());

        await Task.WhenAll(
            table.CleanupDefunctSiloEntriesAsync(cutoff.AddTicks(1)),
            table.CleanupDefunctSiloEntriesAsync(cutoff.AddTicks(1))
        );
        Assert.Equal([5, 6, 7], await GenerationsAsync());

        async Task<List<int>> GenerationsAsync() =>
            [.. (await table.ReadAllAsync()).Members.Select(member => member.Item1.SiloAddress.Generation).Order()];
    }

    [Fact]
    public async Task Gateways_MixedSilos_AreTheActiveOnesWithAPort()
    {
        MembershipEntry withoutGateway = Row(2);
        withoutGateway.ProxyPort = 0;
        await OpenAsync(
            Row(1),
            withoutGateway,
            Row(3, SiloStatus.Joining),
            Row(4, SiloStatus.ShuttingDown),
            Row(5, SiloStatus.Dead)
        );
        IGatewayListProvider gateways = Client(await ClientAsync()).GetRequiredService<IGatewayListProvider>();

        await gateways.InitializeGatewayListProviderAsync();

        Assert.Equal([new Uri("gwy.tcp://10.0.0.1:30000/1")], await gateways.GetGatewaysAsync());
    }

    protected static SiloAddress Address(int generation) =>
        SiloAddress.New(IPAddress.Parse("10.0.0.1"), 11111, generation);

    protected static MembershipEntry Heartbeat(int generation, DateTime time) =>
        new() { SiloAddress = Address(generation), IAmAliveTime = time };

    protected static MembershipEntry Row(int generation, SiloStatus status = SiloStatus.Active) =>
        new()
        {
            SiloAddress = Address(generation),
            Status = status,
            ProxyPort = 30000,
            HostName = "host",
            SiloName = "silo \"ü\"",
            RoleName = "role",
            UpdateZone = 3,
            FaultZone = 4,
            StartTime = Noon.AddMinutes(-1),
            IAmAliveTime = Noon,
        };

    protected static async Task InsertAsync(IMembershipTable table, MembershipEntry silo) =>
        Assert.True(await table.InsertRowAsync(silo, (await table.ReadRowAsync(silo.SiloAddress)).Version.Next()));

    protected abstract Task<Action<ISiloBuilder>> SiloAsync();

    protected abstract Task<Action<IClientBuilder>> ClientAsync();

    /// <summary>Creates another provider for this test's table, and inserts rows.</summary>
    protected async Task<IMembershipTable> OpenAsync(params MembershipEntry[] silos)
    {
        IMembershipTable table = await CreateAsync(ServiceId, "blue");
        foreach (MembershipEntry silo in silos)
        {
            await InsertAsync(table, silo);
        }

        return table;
    }

    private static string ETag(MembershipTableData table, int generation) => table.TryGet(Address(generation))!.Item2;

    private static string Describe(MembershipEntry silo) =>
        $"{silo.SiloAddress} {silo.Status} {silo.ProxyPort} {silo.HostName} {silo.SiloName} {silo.RoleName} {silo.UpdateZone} {silo.FaultZone} "
        + $"{silo.StartTime:O} {silo.IAmAliveTime:O} {string.Join(',', (silo.SuspectTimes ?? []).Select(vote => $"{vote.Item1} {vote.Item2:O}"))}";

    private static string Describe(MembershipTableData table) =>
        $"{table.Version}\n{string.Join('\n', table.Members.Select(member => $"{Describe(member.Item1)} {member.Item2}").Order())}";

    private async Task<IMembershipTable> CreateAsync(string serviceId, string clusterId)
    {
        IMembershipTable table = Silo(await SiloAsync(), serviceId, clusterId).GetRequiredService<IMembershipTable>();
        await table.InitializeMembershipTableAsync(tryInitTableVersion: true);
        return table;
    }
}
