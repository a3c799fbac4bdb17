using System.Text;
using RaftStore.Client;
using RaftStore.Kvctl.Tests.Fakes;
using RaftStore.Testing;

namespace RaftStore.Kvctl.Tests.Migration;

/// <summary>
/// A real node, so that imports meet the real limits of a transaction. The tests of one class take turns with it.
/// </summary>
public sealed class ImportStore : IAsyncLifetime
{
    public RaftStoreTestCluster Cluster { get; private set; } = null!;

    public RaftStoreClient Client { get; private set; } = null!;

    public async ValueTask InitializeAsync()
    {
        Cluster = await RaftStoreTestCluster.StartAsync(
            new RaftStoreTestClusterOptions { NodeCount = 1, Flags = { ["request-timeout"] = "1m" } }
        );
        Client = Cluster.CreateClient(options => options.Timeout = Eventually.Deadline);

        // An import of ndjson would raise the revision of a new store.
        await Client.PutAsync("other", "1");
    }

    public ValueTask DisposeAsync() => Cluster.DisposeAsync();

    /// <summary>The keys of a prefix as <c>KEY=VALUE</c>, without the prefix.</summary>
    public async Task<string[]> ListAsync(string prefix) =>
        [
            .. (await Client.ListAsync(prefix)).Entries.Select(entry =>
                $"{entry.Key.ToString()[prefix.Length..]}={entry.Value}"
            ),
        ];

    public async Task<long> RevisionAsync() => (await Client.ListAsync("other")).Revision;

    internal Task<Shell.Ran> RunAsync(params string[] args) => Shell.RunAsync([Cluster.Nodes[0].Endpoint], args);

    internal Task<Shell.Ran> ImportAsync(string file, string format, params string[] args) =>
        Shell.RunAsync(
            ["import", "-", "--format", format, .. args, "--endpoints", Cluster.ConnectionString, "--timeout", "80s"],
            Encoding.UTF8.GetBytes(file)
        );
}
