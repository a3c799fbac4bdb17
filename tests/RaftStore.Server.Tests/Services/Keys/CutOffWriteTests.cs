using System.Net;
using RaftStore.Simulation;

namespace RaftStore.Services.Tests.Keys;

/// <summary>Defect: two old nodes that thawed each acknowledged a write, and were then superseded.</summary>
public sealed class CutOffWriteTests
{
    [Theory]
    [InlineData(true, HttpStatusCode.OK, HttpStatusCode.OK)]
    [InlineData(false, HttpStatusCode.ServiceUnavailable, HttpStatusCode.NotFound)]
    public void Put_NodeWasCutOff_WaitsUntilItHasAsked(bool asks, HttpStatusCode put, HttpStatusCode get) =>
        SimulatedCluster.Run(nodes: 1, async cluster =>
        {
            cluster.Nodes[0].Host!.WasCutOff = true;
            Task<HttpResponseMessage> putting = cluster.Http().PutAsync("/v1/kv/k", new StringContent("v"));
            await cluster.DelayAsync(TimeSpan.FromSeconds(1));
            Assert.False(putting.IsCompleted);

            cluster.Nodes[0].Host!.WasCutOff = !asks;

            Assert.Equal(put, (await putting).StatusCode);
            Assert.Equal(get, (await cluster.Http().GetAsync("/v1/kv/k")).StatusCode);
        });
}
