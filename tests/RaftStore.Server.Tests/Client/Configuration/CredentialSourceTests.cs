using Microsoft.Extensions.Primitives;
using RaftStore.Client.Tests.Fakes;

namespace RaftStore.Client.Tests.Configuration;

/// <summary>Credentials that change in the configuration.</summary>
public sealed class CredentialSourceTests
{
    // Defect: the write began with the old token, and could not change it after an attempt with an unknown outcome.
    [Fact]
    public async Task Put_ConfigurationHasAnotherToken_UsesItFromTheFirstAttempt()
    {
        using ScriptedServer server = new(request =>
            request.Headers.GetValueOrDefault("Authorization") == "Bearer new"
                ? Reply.Json(200, """{"revision":7,"version":2}""")
                : Reply.Json(200, """{"revision":6,"version":1}""")
        );
        using CancellationTokenSource change = new();
        await using RaftStoreClient client = Clients.Default([server.Endpoint], options =>
        {
            options.ExactlyOnce = false;
            options.Token = "old";
            options.ReloadOptions = () => new RaftStoreClientOptions { Endpoints = options.Endpoints, Token = "new" };
            options.WatchConfiguration = () => new CancellationChangeToken(change.Token);
        });
        Assert.Equal(6, (await client.PutAsync("k", "v")).Revision);

        await change.CancelAsync();

        Assert.Equal(7, (await client.PutAsync("k", "v")).Revision);
    }
}
