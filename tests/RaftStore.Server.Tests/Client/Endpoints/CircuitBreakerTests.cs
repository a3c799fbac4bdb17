using System.Net.Sockets;
using RaftStore.Client.Tests.Fakes;

namespace RaftStore.Client.Tests.Endpoints;

/// <summary>
/// Nodes that freeze, are cut off or come back. The attempt timeout is five minutes, so only the probes can make these
/// tests pass.
/// </summary>
public sealed class CircuitBreakerTests
{
    private static readonly Reply Session = Reply.Json(200, """{"id":"1","ttl":"10m"}""");
    private static readonly Reply Written = Reply.Json(200, """{"revision":7,"version":1}""");

    [Fact]
    public async Task Get_DeadlineShorterThanAnyTimeout_StillFailsOverAndComesBack()
    {
        bool isFrozen = true;
        using ScriptedServer frozen = new(_ => Volatile.Read(ref isFrozen) ? Reply.Silence : Reply.Value("first", 1))
        {
            Probe = Reply.Silence,
        };
        using ScriptedServer other = new(Reply.Value("second", 1));
        await using RaftStoreClient client = Clients.Default([frozen.Endpoint, other.Endpoint]);
        ReadOptions stale = new() { Consistency = ReadConsistency.Stale };

        await Eventually.HoldsAsync("a get with a short deadline succeeds", async () =>
        {
            using CancellationTokenSource deadline = new(TimeSpan.FromMilliseconds(100));
            return await Record.ExceptionAsync(() => client.GetAsync("k", deadline.Token)) is null;
        });
        Assert.All(await Concurrently.RunAsync(4, _ => client.GetAsync("k", stale)), entry =>
            Assert.Equal("second", entry!.Value)
        );

        (isFrozen, frozen.Probe) = (false, Reply.Empty(200));
        await Eventually.HoldsAsync("the node is used again", async () =>
            (await client.GetAsync("k", stale))!.Value == "first"
        );
    }

    [Theory]
    [InlineData("frozen")]
    [InlineData("cut off")]
    [InlineData("forwarded to the former leader")]
    public async Task Put_StuckOnANode_IsRepeatedAtTheNewLeader(string fault)
    {
        string[] elected = ["RaftStore-Leader: n2", "RaftStore-Term: 2"];
        ScriptedServer? first = null;
        int puts = 0;
        using ScriptedServer other = new(_ => Written)
        {
            Probe = Reply.Empty(200, "RaftStore-Node: n2", "RaftStore-Leader: n1", "RaftStore-Term: 1"),
        };
        using ScriptedServer stuck = first = new(request =>
        {
            if (request.Method != "PUT")
            {
                return Reply.Json(
                    200,
                    """{"id":"1","ttl":"10m"}""",
                    "RaftStore-Node: n1",
                    "RaftStore-Leader: n1",
                    "RaftStore-Term: 1"
                );
            }

            first!.Probe = fault switch
            {
                "frozen" => Reply.Silence,
                "cut off" => Reply.Empty(200, "RaftStore-Node: n1", "RaftStore-Term: 1"),
                _ => Reply.Empty(200, ["RaftStore-Node: n1", .. elected]),
            };
            other.Probe = Reply.Empty(200, ["RaftStore-Node: n2", .. elected]);

            // If the new leader answers its probe late, the put comes here again. A follower of that leader responds.
            return Interlocked.Increment(ref puts) > 1 && fault == "forwarded to the former leader"
                ? Reply.Problem(503, "overloaded", "not-applied", ["RaftStore-Node: n1", .. elected])
                : Reply.Silence;
        });
        await using RaftStoreClient client = Clients.Default([stuck.Endpoint, other.Endpoint]);

        await client.PutAsync("k", "v").WaitAsync(Eventually.Deadline);

        Assert.Equal("1.1", other.Requests.First(request => request.Method == "PUT").Headers["Idempotency-Key"]);
    }

    [Fact]
    public async Task Put_OnlyNodeDownForAWhile_KeepsTrying()
    {
        int attempts = 0;
        using ScriptedServer server = new(request => request.Method == "PUT" ? Written : Session);
        await using RaftStoreClient client = Clients.Default([server.Endpoint], options => options.ConfigureHandler =
                handler =>
                {
                    handler.ConnectCallback = (context, cancellationToken) =>
                        Interlocked.Increment(ref attempts) <= 20
                            ? throw new SocketException()
                            : ConnectAsync(context, cancellationToken);
                    return handler;
                });

        Assert.True((await client.PutAsync("k", "v")).Applied);

        static async ValueTask<Stream> ConnectAsync(
            SocketsHttpConnectionContext context,
            CancellationToken cancellationToken
        )
        {
            TcpClient tcp = new();
            await tcp.ConnectAsync(context.DnsEndPoint.Host, context.DnsEndPoint.Port, cancellationToken);
            return tcp.GetStream();
        }
    }

    [Fact]
    public async Task Get_SeedDies_UsesOnlyAdvertisedAddressesOfItsCluster()
    {
        using ScriptedServer member = new(Reply.Value("member", 1))
        {
            Probe = Reply.Empty(200, "RaftStore-Cluster: c1"),
        };
        using ScriptedServer nonMember = new(Reply.Value("stranger", 1))
        {
            Probe = Reply.Empty(200, "RaftStore-Cluster: other"),
        };
        Uri[] advertised = [ScriptedServer.RefusingEndpoint(), nonMember.Endpoint, member.Endpoint];
        string members = string.Join(
            ',',
            advertised.Select((address, id) => $$"""{"id":"{{id}}","name":"n{{id}}","client":"{{address}}"}""")
        );
        using ScriptedServer seed = new(Reply.Value("seed", 1))
        {
            Cluster = $$"""{"clusterId":"c1","leader":"n2","members":[{{members}}]}""",
        };
        await using RaftStoreClient client = Clients.Default([seed.Endpoint], options =>
            options.DiscoverMembers = true
        );
        ReadOptions stale = new() { Consistency = ReadConsistency.Stale };
        await Eventually.HoldsAsync("the member is used", async () =>
            (await client.GetAsync("k", stale))!.Value == "member"
        );

        seed.Dispose();

        await Eventually.HoldsAsync("the seed is left", async () => await client.GetStringAsync("k") == "member");
        Assert.Empty(nonMember.Requests);
    }
}
