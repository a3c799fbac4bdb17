using RaftStore.Orleans.Tests.Contracts;

namespace RaftStore.Orleans.Tests;

public sealed class RaftStoreMembershipTableTests(Stores stores) : MembershipTableContract
{
    private string Prefix => $"orleans/clusters/{ServiceId}/blue/";

    [Fact]
    public async Task Keys_OneSilo_HaveTheGoldenForm()
    {
        MembershipEntry silo = Row(1);
        (silo.SiloName, silo.SuspectTimes) = ("silo", [Tuple.Create(Address(2), Noon)]);
        await (await OpenAsync(silo)).UpdateIAmAliveAsync(Heartbeat(1, Noon));

        Assert.Equal(
            [
                "heartbeats/10.0.0.1:11111@1 \"2026-01-01T12:00:00.1234567Z\"",
                """silos/10.0.0.1:11111@1 {"address":"10.0.0.1:11111@1","status":"Active","proxyPort":30000,"hostName":"host","siloName":"silo","roleName":"""
                    + "\"role\",\"updateZone\":3,\"faultZone\":4,\"startTime\":\"2026-01-01T11:59:00.1234567Z\","
                    + "\"iAmAliveTime\":\"2026-01-01T12:00:00.1234567Z\""
                    + ""","suspects":[{"silo":"10.0.0.1:11111@2","time":"2026-01-01T12:00:00.1234567Z"}]}""",
                "version 1",
            ],
            (await stores.ForSilos.ListAsync(Prefix)).Entries.Select(entry =>
                $"{entry.Key} {entry.Value}"[Prefix.Length..]
            )
        );
    }

    [Fact]
    public async Task Heartbeat_Requests_AreOneBlindWrite()
    {
        List<HttpRequestMessage> requests = [];
        IMembershipTable table = Intercepted(request =>
        {
            requests.Add(request);
            return Task.CompletedTask;
        });

        await table.UpdateIAmAliveAsync(Heartbeat(1, Noon));

        // A slow machine may cause retries, which carry the same idempotency key.
        Assert.Single(requests.Select(request => request.Headers.GetValues("Idempotency-Key").Single()).Distinct());
        Assert.All(requests, request =>
            Assert.Equal((HttpMethod.Put, 0), (request.Method, request.Headers.IfMatch.Count))
        );
    }

    [Fact]
    public async Task ReadAll_TwoPagesDuringInserts_ShowsOneRevision()
    {
        // Heartbeats sort first, so these fill the first page. The rows and the version are on the second.
        IMembershipTable writer = await OpenAsync(Row(1));
        foreach (int[] chunk in Enumerable.Range(0, ListOptions.MaxPageSize).Chunk(100))
        {
            await chunk
                .Aggregate(stores.ForSilos.Txn(), (txn, i) => txn.Put($"{Prefix}heartbeats/{i}", ""))
                .CommitAsync();
        }

        int requests = 0;
        MembershipTableData read = await Intercepted(_ =>
                InsertAsync(writer, Row(1 + Interlocked.Increment(ref requests)))
            )
            .ReadAllAsync();

        // An insert follows each response, so a read at two revisions would not add up.
        Assert.Equal(read.Version.Version, read.Members.Count);
        Assert.NotEmpty(read.Members);
    }

    [Fact]
    public async Task Cleanup_HeartbeatAfterTheListing_KeepsTheRow()
    {
        IMembershipTable table = await OpenAsync(Row(1, SiloStatus.Dead));

        await Intercepted(_ => table.UpdateIAmAliveAsync(Heartbeat(1, Noon.AddDays(2))))
            .CleanupDefunctSiloEntriesAsync(Noon.AddDays(1));

        Assert.Single((await table.ReadAllAsync()).Members);
    }

    [Fact]
    public async Task Cleanup_HeartbeatsWithAndWithoutARow_LeavesNoKeysBehind()
    {
        IMembershipTable table = await OpenAsync(Row(1, SiloStatus.Dead));
        await table.UpdateIAmAliveAsync(Heartbeat(1, Noon));
        await table.UpdateIAmAliveAsync(Heartbeat(2, Noon));
        Assert.Single((await table.ReadAllAsync()).Members);

        await table.CleanupDefunctSiloEntriesAsync(Noon.AddDays(1));

        Assert.Equal(
            Prefix + "version",
            Assert.Single((await stores.ForSilos.ListAsync(Prefix)).Entries).Key.ToString()
        );
    }

    [Fact]
    public async Task ReadAll_AfterARestore_HasTheLatestStatusOfEverySiloAndAHigherVersion()
    {
        await using RaftStoreTestCluster cluster = await RaftStoreTestCluster.StartAsync(nodeCount: 1);
        IMembershipTable table = await JoinAsync();
        await InsertAsync(table, Row(1));
        await InsertAsync(table, Row(2));
        RaftStoreTestSnapshot backup = await cluster.SaveSnapshotAsync();
        MembershipTableData before = await table.ReadAllAsync();
        Assert.True(
            await table.UpdateRowAsync(Row(2, SiloStatus.Dead), before.TryGet(Address(2))!.Item2, before.Version.Next())
        );
        await table.CleanupDefunctSiloEntriesAsync(Noon.AddDays(1));
        await InsertAsync(table, Row(3));

        // A new client need not wait to follow the restore, so this silo joins before the repair.
        await cluster.RestoreAsync(backup);
        await InsertAsync(await JoinAsync(), Row(4));
        MembershipTableData after = await table.ReadAllAsync();

        Assert.Equal(
            [
                (Address(1), SiloStatus.Active),
                (Address(2), SiloStatus.Dead),
                (Address(3), SiloStatus.Active),
                (Address(4), SiloStatus.Active),
            ],
            after
                .Members.Select(member => (member.Item1.SiloAddress, member.Item1.Status))
                .OrderBy(member => member.SiloAddress)
        );
        Assert.True(after.Version.Version > 4);

        async Task<IMembershipTable> JoinAsync()
        {
            IRaftStoreClient client = cluster.CreateClient(options => options.Timeout = Eventually.Deadline);
            var joined = Silo(silo => silo.UseRaftStoreClustering().Services.AddSingleton(client))
                .GetRequiredService<IMembershipTable>();
            await joined.InitializeMembershipTableAsync(tryInitTableVersion: true);
            return joined;
        }
    }

    protected override Task<Action<ISiloBuilder>> SiloAsync() =>
        Task.FromResult<Action<ISiloBuilder>>(silo =>
            silo.UseRaftStoreClustering().Services.AddSingleton(stores.ForSilos)
        );

    protected override Task<Action<IClientBuilder>> ClientAsync() =>
        Task.FromResult<Action<IClientBuilder>>(client =>
            client.UseRaftStoreClustering().Services.AddSingleton(stores.ForClients)
        );

    private IMembershipTable Intercepted(Func<HttpRequestMessage, Task> afterResponse) =>
        Silo(silo =>
                silo.UseRaftStoreClustering()
                    .Services.AddSingleton(stores.CreateClient(InterceptingHandler.Attach(afterResponse)))
            )
            .GetRequiredService<IMembershipTable>();
}
