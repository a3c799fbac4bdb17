using System.Diagnostics;
using System.Text;
using RaftStore.Etcd;
using RaftStore.Server.Telemetry;
using RaftStore.Server.Tests.Support;

namespace RaftStore.Server.Tests.Telemetry;

public sealed class ServerTelemetryTests(OneNode node) : IClassFixture<OneNode>
{
    [Fact]
    public async Task GrpcCalls_TwoServersInOneProcess_CountByMethodAndCodeOnTheirOwnServer()
    {
        await using TestServer called = await TestServer.StartReadyAsync();
        await using TestServer idle = await TestServer.StartReadyAsync();
        using EtcdCaller etcd = new(called.BaseAddress);

        await etcd.CallAsync(EtcdMethods.Put, new PutRequest { Key = EtcdCaller.Bytes("a") });
        await etcd.RefusalAsync(EtcdMethods.Put, new PutRequest());

        foreach (string code in new[] { "OK", "InvalidArgument" })
        {
            string line = $"raftstore_grpc_requests_total{{method=\"etcdserverpb.KV/Put\",code=\"{code}\"}} 1";
            await Eventually.HoldsAsync(line, () => called.HasMetricAsync(line));
        }

        const string Labels = "grpc_type=\"unary\",grpc_service=\"etcdserverpb.KV\",grpc_method=\"Put\"";
        Assert.True(await called.HasMetricAsync($"grpc_server_handled_total{{{Labels},grpc_code=\"OK\"}} 1"));
        Assert.True(await called.HasMetricAsync("etcd_server_leader_changes_seen_total 1"));
        Assert.True(await idle.HasMetricAsync("raftstore_grpc_requests_total 0"));
    }

    [Fact]
    public async Task Write_Completed_IsInTheHistogramsOfSyncCommitAndApply()
    {
        await node.PutAsync(OneNode.Key(), "x");

        string text = await node.Client.GetStringAsync("/metrics");

        Assert.All(["log_sync", "raft_commit", "raft_apply"], stage =>
            Assert.Matches($"\nraftstore_{stage}_duration_seconds_count [1-9]", text)
        );
    }

    [Fact]
    public async Task Request_WithAListener_HasASpanUnderItsTraceParentThatNamesNoKey()
    {
        (ActivityTraceId trace, ActivitySpanId parent) = (
            ActivityTraceId.CreateRandom(),
            ActivitySpanId.CreateRandom()
        );
        TaskCompletionSource<Activity> stopped = new(TaskCreationOptions.RunContinuationsAsynchronously);
        using ActivityListener listener = new()
        {
            ShouldListenTo = source => source.Name == RequestTelemetry.SourceName,
            Sample = (ref ActivityCreationOptions<ActivityContext> span) =>
                span.Parent.TraceId == trace ? ActivitySamplingResult.AllData : default,
            ActivityStopped = span => _ = span.Kind == ActivityKind.Server && stopped.TrySetResult(span),
        };
        ActivitySource.AddActivityListener(listener);

        using HttpResponseMessage response = await node.SendAsync(
            HttpMethod.Get,
            "/v1/kv/traced",
            ("traceparent", $"00-{trace}-{parent}-01")
        );
        Activity activity = await stopped.Task.WaitAsync(TimeSpan.FromMinutes(1));

        Assert.Equal(("GET /v1/kv/{**key}", parent), (activity.DisplayName, activity.ParentSpanId));
        Assert.Equal(
            [
                "raftstore.node=solo",
                "http.request.method=GET",
                "http.route=/v1/kv/{**key}",
                "http.response.status_code=404",
            ],
            activity.TagObjects.Select(tag => $"{tag.Key}={tag.Value}")
        );
    }

    [Fact]
    public async Task Reference_OfMetrics_IsCurrent()
    {
        string[] lines = (await node.Client.GetStringAsync("/metrics")).Split('\n');
        IEnumerable<string> routes = MappedRoute
            .Of(node.Server)
            .Where(route => !route.Policy.IsGrpc)
            .Select(route => $"`{route.Policy.MetricName}`");
        StringBuilder page = new(
            $"""
            # Metrics

            <!-- Generated from the server's instruments. To rewrite it, run the tests of RaftStore.Server with RAFTSTORE_UPDATE_REFERENCE=1. -->

            `GET /metrics` returns these in the Prometheus text format. A program that embeds the server can also listen to the meter
            `{RequestTelemetry.SourceName}`, and to the activity source of the same name, which has the [spans](../monitoring.md#traces).

            Raft's metrics are missing until the node is a member of a cluster. Those of the store are also missing while it loads a snapshot.

            | name | type | meaning |
            | --- | --- | --- |

            """
        );
        foreach ((int i, string line) in lines.Index().Where(entry => entry.Item.StartsWith("# HELP ")))
        {
            string[] help = line.Split(' ', 4);
            page.AppendJoin("", "| `", help[2], "` | ", lines[i + 1].Split(' ')[3], " | ", help[3], " |\n");
        }

        page.Append("\nThe values of `route` are:\n");
        page.AppendJoin(
            ",\n",
            routes.Distinct().Order(StringComparer.Ordinal).Chunk(12).Select(chunk => string.Join(", ", chunk))
        );
        page.Append(",\nand `other` for an unknown path.\n");
        if (Environment.GetEnvironmentVariable("RAFTSTORE_UPDATE_REFERENCE") == "1")
        {
            await File.WriteAllTextAsync(PagePath, page.ToString());
        }

        Assert.Equal(page.ToString(), await File.ReadAllTextAsync(PagePath));
    }

    private static string PagePath => Path.Combine(Repository.Root, "docs", "reference", "metrics.md");
}
