using RaftStore.Client.Tests.Fakes;
using RaftStore.Cluster.Settings;
using RaftStore.Contracts;
using RaftStore.Testing;

namespace RaftStore.Client.Tests.Configuration;

/// <summary>The client against a server process with TLS, users and permissions.</summary>
[Trait("Category", "Processes")]
public sealed class SecuredNodeTests : IDisposable
{
    private readonly TempDirectory _directory = new();

    public void Dispose() => _directory.Dispose();

    [Fact]
    public async Task Client_CertificatePasswordAndEndedLogin_AllWorkWithinAPrefix()
    {
        using RaftStoreTestCertificates ca = new();
        TlsPaths ofRoot = ca.IssueFiles("root", "root");
        string address = $"https://localhost:{Ports.Next()}";
        using ServerProcess server = ServerProcess.Start([
            "--data",
            _directory.PathOf("data"),
            "--listen",
            address,
            "--peer-listen",
            $"127.0.0.1:{Ports.Next()}",
            "--tls-cert",
            ca.NodeFile,
            "--tls-key",
            ca.NodeFile,
            "--tls-client-ca",
            ca.CaFile,
        ]);
        string connection = $"{address};CaFile={ca.CaFile};Timeout=2m;ConnectTimeout=1m";
        await using RaftStoreClient root = new(
            $"{connection};CertificateFile={ofRoot.Certificate};KeyFile={ofRoot.Key}"
        );
        await root.Auth.PutUserAsync("root", password: null, ["root"]);
        await root.Auth.PutRoleAsync(
            new RoleInfo { Name = "app", Permissions = [new RolePermission(Prefix: "app/") { Access = "readwrite" }] }
        );
        await root.Auth.PutUserAsync("ada", "a;b", ["app"]);
        await root.Auth.SwitchAsync(isOn: true);

        await using RaftStoreClient ada = new($"{connection};User=ada;Password='a;b'");
        IAsyncEnumerable<WatchUpdate> watch = ada.WatchAsync(KeyRange.Prefix("app/"));
        ILeadership leader = await ada.Elections.CampaignAsync("app/leader", "ada");
        Assert.Equal("ada", (await watch.FirstAsync()).Changes[0].Entry.Value);
        Assert.Equal(
            RaftStoreErrorCode.Forbidden,
            (await Clients.FailsAsync(() => ada.Locks.AcquireAsync("other"))).Code
        );

        // The first token is revoked, and the second belongs to another account, which needs its own session.
        int logins = 0;
        RaftStoreClient? renewing = null;
        RaftStoreClientOptions options = RaftStoreClientOptions.Parse(connection);
        options.CredentialProvider = async cancellationToken =>
            RaftStoreCredentials.FromToken(
                ++logins == 1
                    ? (await root.Auth.MakeTokenAsync("job", ["app"], cancellationToken: cancellationToken)).Token!
                    : (await renewing!.Auth.LogInAsync("ada", "a;b", cancellationToken)).Token!
            );
        await using RaftStoreClient client = renewing = new(options);
        await client.PutAsync("app/k", "1");
        Task<ILockHandle> waiting = client.Locks.AcquireAsync("app/leader");
        await root.Auth.DeleteTokenAsync("job");
        await leader.ResignAsync();

        await using ILockHandle held = await waiting.WaitAsync(Eventually.Deadline);
        Assert.Equal(
            (2, 2),
            ((await client.PutAsync("app/k", "2", new PutOptions { Fence = held.Fence })).Version, logins)
        );
    }
}
