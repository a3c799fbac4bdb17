using RaftStore.Kvctl.Tests.Fakes;

namespace RaftStore.Kvctl.Tests.Auth;

/// <summary>
/// Commands that send many requests, and continue when one fails, still tell a refusal from an outage.
/// </summary>
public sealed class PermissionDeniedTests
{
    [Theory]
    [InlineData("chaos status")]
    [InlineData("chaos heal")]
    [InlineData("chaos isolate n1")]
    [InlineData("bench put --clients 1 --warmup 0 --duration 1s")]
    [InlineData("bench get --keys 1")]
    [InlineData("check --duration 1s")]
    public async Task Command_UserSeesOnlyTheMembers_ExitsWith7(string command)
    {
        Uri? endpoint = null;
        using ScriptedServer server = new(request =>
            request.Target.StartsWith("/v1/cluster")
                ? Reply.Json(
                    200,
                    $$"""
                    {"clusterId":"c","leader":"n1","members":[{"id":"1","name":"n1","client":"{{endpoint}}"},{"id":"2","name":"n2","client":"{{endpoint}}"}]}
                    """
                )
                : Reply.Json(
                    403,
                    """{"type":"urn:raftstore:error:forbidden","outcome":"not-applied","detail":"eve lacks a permission"}"""
                )
        );
        endpoint = server.Endpoint;

        Shell.Ran ran = await Shell.RunAsync(server, command.Split(' '));

        Assert.True(ran.Code == 7, $"{ran.Code}: {ran.Error}");
    }
}
