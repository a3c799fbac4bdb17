using RaftStore.Kvctl.Tests.Fakes;

namespace RaftStore.Kvctl.Tests.Keys;

/// <summary>What <c>get</c> says if no node can respond it.</summary>
public sealed class GetCommandTests
{
    // Defect: it asked whether the cluster was up, although the nodes were only waiting for the revision.
    [Fact]
    public async Task Get_RevisionNotReachedInTime_SaysHowFarTheStoreIs()
    {
        using var never = new ManualResetEventSlim();
        using var server = new ScriptedServer(request =>
        {
            if (request.Target.StartsWith("/v1/kv"))
            {
                never.Wait(TimeSpan.FromSeconds(30));
            }

            return Reply.Json(
                200,
                """{"id":"1","name":"n1","phase":"running","role":"leader","term":1,"leader":"n1","revision":12,"members":[]}"""
            );
        });

        Shell.Ran ran = null!;
        TimeSpan timeout = default;
        await ShortRuns.RepeatAsync(async time =>
        {
            timeout = time * 10;
            ran = await Shell.RunAsync(
                server,
                "get",
                "k",
                "--min-revision",
                "99999",
                "--timeout",
                ShortRuns.Text(timeout)
            );

            // On a busy machine, the node's status may not arrive in that time either.
            return !ran.Error.Contains("did not respond in time");
        });
        never.Set();

        Assert.Equal(
            (4, $"kvctl: get: the store did not reach revision 99999 within {timeout.TotalSeconds}s: it is at 12"),
            (ran.Code, ran.Error.TrimEnd())
        );
    }

    [Fact]
    public async Task Get_OtherClusterThanNamed_NamesBoth()
    {
        using var server = new ScriptedServer(
            Reply.Problem(421, "wrong-cluster", null, "RaftStore-Cluster: 000000000000000b")
        );

        Shell.Ran ran = await Shell.RunAsync(server, "get", "k", "--cluster-id", "000000000000000a");

        Assert.Equal(2, ran.Code);
        Assert.StartsWith(
            $"kvctl: get: {server.Endpoint.Authority} is in cluster 000000000000000b, not 000000000000000a. Correct --endpoints or --cluster-id.",
            ran.Error.TrimEnd()
        );
    }
}
