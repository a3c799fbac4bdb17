using System.Text;
using System.Text.Json;

namespace RaftStore.EndToEnd.Tests;

/// <summary><c>kvctl doctor</c> and <c>kvctl debug bundle</c> against real nodes with users.</summary>
public sealed class DoctorTests : IDisposable
{
    /// <summary>Twelve bytes, so that its base64 form is the same at the start of any text.</summary>
    private const string Planted = "plantedsecre";

    private readonly string _tokenFile = Path.GetTempFileName();

    public void Dispose() => File.Delete(_tokenFile);

    [Fact]
    public async Task DoctorAndBundle_WithAndWithoutQuorum_DiagnoseAndLeakNothing()
    {
        await File.WriteAllTextAsync(_tokenFile, Planted + "-join-token");
        using LoopbackCluster cluster = await LoopbackCluster.StartAsync(
            Launchers.Any,
            3,
            [.. LoopbackCluster.LongTimeouts, "--join-token-file", _tokenFile]
        );
        TestNode node = cluster.Nodes[0];
        string token = await PlantAsync(cluster, node);
        await File.WriteAllTextAsync(_tokenFile, token);

        await PrintsAsync("n1, n2, n3: Automatic backups are off.", "0 errors");
        Dictionary<string, string> healthy = await BundleAsync("healthy");
        JsonElement members = JsonSerializer
            .Deserialize<JsonElement>(healthy["raftstore-debug/cluster.json"])
            .GetProperty("members");
        Assert.All(members.EnumerateArray(), member => Assert.NotEmpty(member.Text("version")!));

        cluster.Nodes[1].Kill();
        cluster.Nodes[2].Kill();
        Assert.Equal(
            6,
            await PrintsAsync(
                "no quorum: 1 of 3 voters respond",
                "n3 does not respond",
                "kvctl member replace n3 --peer ",
                "backups are off"
            )
        );
        Dictionary<string, string> alone = await BundleAsync("alone");

        Assert.Contains("raftstore_store_keys", alone["raftstore-debug/members/1-n1/metrics.txt"]);
        Assert.Contains("quotaBytes", alone["raftstore-debug/members/1-n1/settings.json"]);
        Assert.Contains("leader-elected", alone["raftstore-debug/members/1-n1/events.json"]);
        byte[] bytes = Encoding.UTF8.GetBytes(Planted);
        Assert.All([Planted, Convert.ToBase64String(bytes), Convert.ToHexString(bytes), token], secret =>
            Assert.All(healthy.Concat(alone), file =>
                Assert.DoesNotContain(secret, file.Key + file.Value, StringComparison.OrdinalIgnoreCase)
            )
        );

        Task<(int Code, string Output)> KvctlAsync(params string[] arguments) =>
            InProcessKvctl.RunAsync([.. arguments, "--endpoints", node.ClientAddress, "--token-file", _tokenFile]);

        async Task<int> PrintsAsync(params string[] texts)
        {
            (int Code, string Output) ran = (0, "");
            await Eventually.HoldsAsync(
                $"doctor prints {texts[0]}",
                async () => (ran = await KvctlAsync("doctor")) is var (_, printed) && texts.All(printed.Contains),
                () => ran.Output
            );
            return ran.Code;
        }

        async Task<Dictionary<string, string>> BundleAsync(string name)
        {
            string path = Path.Combine(cluster.Directory, name + ".tar.gz");
            await cluster.HoldsAsync("the bundle is saved", async () =>
                (await KvctlAsync("debug", "bundle", path)).Code == 0
            );
            return Tarball.ReadTexts(path);
        }
    }

    /// <summary>Puts the secret into keys, values, locks and accounts, and turns authentication on.</summary>
    /// <returns>A token with every permission.</returns>
    private static async Task<string> PlantAsync(LoopbackCluster cluster, TestNode node)
    {
        await cluster.PutAsync(node, Planted + "/key", Planted + "-value");
        await SendAsync(HttpMethod.Post, $"/v1/locks/{Planted}", $$"""{"ttl":"1h","owner":"{{Planted}}"}""");
        await SendAsync(
            HttpMethod.Put,
            $"/v1/auth/roles/{Planted}",
            $$"""{"permissions":[{"prefix":"{{Planted}}","access":"read"}]}"""
        );
        await SendAsync(
            HttpMethod.Put,
            $"/v1/auth/users/{Planted}",
            $$"""{"password":"{{Planted}}","roles":["root"]}"""
        );
        string created = await SendAsync(
            HttpMethod.Post,
            "/v1/auth/tokens",
            $$"""{"name":"{{Planted}}-token","roles":["root"]}"""
        );
        await SendAsync(HttpMethod.Post, "/v1/auth/enable", "{}");
        return JsonSerializer.Deserialize<JsonElement>(created).Text("token")!;

        async Task<string> SendAsync(HttpMethod method, string path, string json)
        {
            (int status, string body) = await node.Http.SendJsonAsync(method, path, json);
            Assert.True(status == 200, $"{path}: {status} {body}");
            return body;
        }
    }
}
