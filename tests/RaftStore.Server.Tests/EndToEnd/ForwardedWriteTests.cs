namespace RaftStore.EndToEnd.Tests;

/// <summary>Writes through a follower that its leader cannot reach for a moment.</summary>
public sealed class ForwardedWriteTests
{
    [Fact]
    public async Task Responses_LostOnTheWay_AreSentAgain()
    {
        // With long elections and a long deadline, a write whose response is lost for good would take minutes and end
        // in 504.
        using LoopbackCluster cluster = await LoopbackCluster.StartAsync(
            Launchers.Any,
            3,
            "--enable-fault-injection",
            "--request-timeout",
            "5m",
            "--election-timeout-min",
            "5s",
            "--election-timeout-max",
            "6s"
        );
        TestNode leader = await cluster.LeaderAsync();
        TestNode follower = await cluster.FollowerAsync();
        await cluster.PutAsync(follower, "before", "v");

        (int status, string body) = await leader.Http.SendJsonAsync(
            HttpMethod.Post,
            "/v1/faults",
            $$"""{"to":["{{follower.Name}}"],"drop":true}"""
        );
        Assert.True(status == 200, body);
        using HttpClient http = new() { Timeout = TimeSpan.FromMinutes(6) };
        Task<HttpResponseMessage>[] writes =
        [
            .. Enumerable.Range(0, 20).Select(i => http.PutAsync($"{follower.ClientAddress}/v1/kv/lost{i}", "v")),
        ];
        await cluster.HoldsAsync("the leader has applied them", async () =>
            (await leader.Http.GetAsync("lost19")).Value == "v"
        );
        Assert.All(writes, write => Assert.False(write.IsCompleted));
        await leader.Http.ExpectOkAsync(HttpMethod.Delete, "/v1/faults");

        foreach (HttpResponseMessage response in await Task.WhenAll(writes).WaitAsync(TimeSpan.FromMinutes(1)))
        {
            using (response)
            {
                Assert.True(response.IsSuccessStatusCode, $"{response}\n{cluster.Logs}");
            }
        }
    }
}
