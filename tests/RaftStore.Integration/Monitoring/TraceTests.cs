using System.Diagnostics;
using RaftStore.Etcd;

namespace RaftStore.Integration.Monitoring;

public sealed class TraceTests
{
    private const string ClientSpan = "00f067aa0ba902b7";

    [Fact]
    public async Task Put_ThroughAFollower_IsOneTraceFromTheClientToBothNodes()
    {
        using OtlpReceiver receiver = new();
        using LoopbackCluster cluster = new(3, "--otlp-endpoint", receiver.Url);
        foreach (TestNode node in cluster.Nodes)
        {
            node.Start([
                "env",
                "OTEL_TRACES_SAMPLER=parentbased_always_off",
                "OTEL_EXPORTER_OTLP_HEADERS=authorization=Bearer%20t",
            ]);
        }

        await cluster.AllReadyAsync();
        (TestNode leader, TestNode follower) = (await cluster.LeaderAsync(), await cluster.FollowerAsync());
        using HttpClient http = new();
        using EtcdCaller etcd = new(follower.ClientUrl);
        (string warmUp, string overHttp, string overGrpc) = (NewTraceId(), NewTraceId(), NewTraceId());

        // The follower sends trace contexts only once it knows that the leader accepts them.
        await cluster.HoldsAsync("the leader traces", async () =>
        {
            await PutOverGrpcAsync(warmUp);
            return receiver.Spans.Any(span => span.Instance == leader.Name);
        });
        await cluster.PutAsync(follower, "not-sampled", "1");
        await PutOverGrpcAsync(overGrpc);
        http.DefaultRequestHeaders.Add("traceparent", $"00-{overHttp}-{ClientSpan}-01");
        (await http.PutAsync($"{follower.ClientAddress}/v1/kv/secret", "secret")).EnsureSuccessStatusCode();

        // A node sends its remaining spans when it stops.
        Assert.All(await Task.WhenAll(cluster.Nodes.Select(node => node.StopAsync())), exitCode =>
            Assert.Equal(0, exitCode)
        );

        Assert.Equal(Expected("PUT /v1/kv/{**key}"), Tree(overHttp, ClientSpan));
        Assert.Equal(Expected("etcdserverpb.KV/Put"), Tree(overGrpc, ClientSpan));
        Assert.Empty(receiver.Spans.Select(span => span.TraceId).Except([warmUp, overHttp, overGrpc]));
        Assert.All(receiver.Requests, sent =>
            Assert.Equal(("/v1/traces", "Bearer t", -1), (sent.Path, sent.Authorization, sent.Body.IndexOf("secret"u8)))
        );

        static string NewTraceId() => ActivityTraceId.CreateRandom().ToString();

        Task PutOverGrpcAsync(string trace) =>
            etcd.CallAsync(
                EtcdMethods.Put,
                new PutRequest { Key = "secret"u8.ToArray() },
                new() { { "traceparent", $"00-{trace}-{ClientSpan}-01" } }
            );

        string Expected(string request) =>
            string.Format(
                null,
                "{2}@{0}(raft.apply@{0}() raft.forward@{0}("
                    + "raft.apply@{1}() raft.log@{1}() raft.queue@{1}() raft.quorum@{1}()) raft.queue@{0}())",
                follower.Name,
                leader.Name,
                request
            );

        string Tree(string trace, string parent) =>
            string.Join(
                ' ',
                receiver
                    .Spans.Where(span => (span.TraceId, span.ParentId) == (trace, parent))
                    .Select(span => $"{span.Name}@{span.Instance}({Tree(trace, span.Id)})")
                    .Order(StringComparer.Ordinal)
            );
    }

    [Fact]
    public async Task Collector_Down_IsLoggedAndWritesSucceed()
    {
        using LoopbackCluster cluster = await LoopbackCluster.StartAsync(
            1,
            "--otlp-endpoint",
            $"http://127.0.0.1:{Ports.Next()}"
        );
        TestNode node = cluster.Nodes[0];

        await cluster.PutAsync(node, "a", "1");
        await cluster.HoldsAsync("the failure is logged", () =>
            Task.FromResult(node.Output.Contains("Spans were dropped"))
        );

        Assert.Equal(Outcome.Done, (await node.Http.PutAsync("a", "2")).Outcome);
        Assert.Equal(0, await node.StopAsync());
    }
}
