using dotnet_etcd;
using Google.Protobuf;

namespace RaftStore.EndToEnd.Tests.EtcdApi;

/// <summary>Client libraries for etcd, unchanged, do what their documentation shows.</summary>
public sealed class ClientLibraryTests(SharedCluster shared) : IClassFixture<SharedCluster>
{
    [Fact]
    [Trait("Category", "Extended")]
    public Task PythonEtcd3_ItsExamples_Work()
    {
        Requires.Command("Debian's package python3-etcd3", "/usr/bin/python3", "-c", "import etcd3");
        return RunAsync("/usr/bin/python3", "with-python.py", cluster =>
            ["127.0.0.1", $"{cluster.Nodes[1].ClientPort}"]
        );
    }

    [Fact]
    [Trait("Category", "Extended")]
    public Task NodeEtcd3_ItsExamples_Work()
    {
        Requires.Command("the npm package etcd3 (in NODE_PATH)", "node", "-e", "require('etcd3')");
        return RunAsync("node", "with-node.js", cluster => cluster.Nodes.Select(node => node.ClientAddress));
    }

    [Fact]
    public async Task DotnetEtcd_ItsExamples_Work()
    {
        LoopbackCluster cluster = shared.Cluster;
        using EtcdClient client = new(
            string.Join(',', cluster.Nodes.Select(node => node.ClientAddress)),
            configureChannelOptions: options => options.Credentials = Grpc.Core.ChannelCredentials.Insecure
        );

        await client.PutAsync("foo/bar", "barfoo");
        Assert.Equal("barfoo", await client.GetValAsync("foo/bar"));
        Assert.Equal("barfoo", (await client.GetRangeValAsync("foo/"))["foo/bar"]);

        TaskCompletionSource<string> seen = new(TaskCreationOptions.RunContinuationsAsynchronously);
        using CancellationTokenSource end = new();
        Task watching = client.WatchRangeAsync(
            "foo/",
            response =>
            {
                foreach (Mvccpb.Event change in response.Events)
                {
                    seen.TrySetResult(change.Kv.Value.ToStringUtf8());
                }
            },
            cancellationToken: end.Token
        );
        for (int i = 0; !seen.Task.IsCompleted; i++)
        {
            // The library does not say when the watch has begun.
            await client.PutAsync("foo/watched", $"{i}");
        }

        await end.CancelAsync();
        await watching.ConfigureAwait(
            ConfigureAwaitOptions.SuppressThrowing | ConfigureAwaitOptions.ContinueOnCapturedContext
        );

        Etcdserverpb.LeaseGrantResponse lease = await client.LeaseGrantAsync(
            new Etcdserverpb.LeaseGrantRequest { TTL = 10 }
        );
        Assert.NotEmpty((await client.LockAsync("machine", lease.ID)).Key);
        Etcdserverpb.TxnRequest transaction = new();
        Etcdserverpb.DeleteRangeRequest delete = new() { Key = ByteString.CopyFromUtf8("foo/bar") };
        transaction.Success.Add(new Etcdserverpb.RequestOp { RequestDeleteRange = delete });
        Assert.True((await client.TransactionAsync(transaction)).Succeeded);
        Assert.Equal("", await client.GetValAsync("foo/bar"));
        Assert.Equal(3, (await client.MemberListAsync(new Etcdserverpb.MemberListRequest())).Members.Count);
    }

    private static async Task RunAsync(
        string program,
        string script,
        Func<LoopbackCluster, IEnumerable<string>> arguments
    )
    {
        using LoopbackCluster cluster = await LoopbackCluster.StartAsync(Launchers.Any, 3);
        string path = Path.Combine(AppContext.BaseDirectory, "EndToEnd", "EtcdApi", "Clients", script);
        ProgramResult ran = await ProgramResult.RunAsync(program, [path, .. arguments(cluster)]);
        Assert.True(ran.Output == "ok\n", ran.Errors);
    }
}
