using System.Text.Json;
using RaftStore.Etcd;
using static RaftStore.TestKit.EtcdCaller;

namespace RaftStore.Integration.Cells;

/// <summary>A cluster of real processes, with a client for its last node.</summary>
internal sealed class Cell(TestCluster cluster) : IDisposable
{
    public TestCluster Cluster => cluster;

    public EtcdCaller Client { get; } = new(new Uri(cluster.Nodes[^1].ClientAddress), lifetimeMinutes: 10);

    public string Endpoints => string.Join(',', cluster.Nodes.Select(node => node.ClientAddress));

    /// <summary>Starts a cluster. Its request timeout is long, so that a slow machine can apply the tests' large transactions.</summary>
    public static async Task<Cell> StartAsync(int size = 1, params string[] flags) =>
        new(await TestCluster.StartAsync(size, ["--request-timeout", "60s", .. flags]));

    public static RequestOp Put(string key, string value, long lease = 0) =>
        new() { RequestPut = new PutRequest { Key = Bytes(key), Value = Bytes(value), Lease = lease } };

    /// <summary>Writes any number of operations in one revision.</summary>
    public Task<TxnResponse> WriteAsync(params IEnumerable<RequestOp> operations) =>
        Client.CallAsync(EtcdMethods.Txn, new TxnRequest { Success = Operations.Nest(operations) });

    public async Task<long> CountAsync(string prefix, long revision = 0) =>
        (await Client.ListAsync(prefix, request => request with { CountOnly = true, Revision = revision })).Count;

    public async Task<long> RevisionAsync() => (await Client.ListAsync("none")).Header!.Revision;

    /// <summary>The command that mirrors a prefix of <paramref name="source"/> into this cell, or one of its subcommands.</summary>
    public string[] Mirror(Cell source, string prefix, params string[] more) =>
        [.. Programs.Kvctl, "mirror", .. more, "--from", source.Endpoints, "--endpoints", Endpoints, "--prefix", prefix];

    /// <summary>Waits until a running mirror has caught up, and compares the copy.</summary>
    public async Task VerifyAsync(Cell source, string prefix, ServerProcess mirror)
    {
        (int code, string output) = await Programs.TryRunAsync(Mirror(source, prefix, "status", "--wait", "3m"));
        Assert.True(code == 0, $"{output}\nThe mirror printed:\n{mirror.Output}");
        await Programs.RunAsync(Mirror(source, prefix, "verify"));
    }

    /// <summary>The status without the source.</summary>
    public async Task<JsonElement> StatusAsync(string prefix)
    {
        (int code, string output) = await Programs.TryRunAsync(
            [.. Programs.Kvctl, "mirror", "status", "--endpoints", Endpoints, "--prefix", prefix, "-o", "json"]);
        Assert.True(code == (output.Contains("\"diverged\"") ? 6 : 0), $"{code}: {output}");
        return JsonElement.Parse(output);
    }

    public void Dispose()
    {
        Client.Dispose();
        cluster.Dispose();
    }
}
