using System.Net;
using System.Net.Http.Headers;
using System.Text;
using System.Text.Json.Nodes;
using RaftStore.Kv;

namespace RaftStore.EndToEnd.Tests;

/// <summary>
/// Every build must restore the snapshot files of 1.0.0-rc.1, and refuse its directories untouched (docs/upgrade-or-restart.md).
/// </summary>
/// <remarks>
/// The archive is what <c>scripts/golden.sh</c> recorded for that version. The files beside it come from a node with
/// those rules that ran on the archive's directory: its snapshot for <c>etcdctl</c>, and its responses. Never record
/// them again.
/// </remarks>
public sealed class ReleaseCandidateDataTests : IDisposable
{
    private static readonly string Folder = Path.Combine(GoldenData.Folder, "1.0.0-rc.1");

    private readonly LoopbackCluster _cluster = new(Launchers.Any, 1);
    private readonly string _recorded;

    public ReleaseCandidateDataTests() =>
        _recorded = GoldenData.Unpack(Path.Combine(Folder, "recorded.tar.gz"), _cluster.Directory);

    private TestNode Node => _cluster.Nodes[0];

    private string KeyFile => Path.Combine(_recorded, "key");

    public void Dispose() => _cluster.Dispose();

    // Only the snapshot files are a promise. But "backup list" calls the target restorable, so it must change if the
    // restore ever stops reading it.
    [Theory]
    [InlineData("kvctl's file")]
    [InlineData("etcdctl's file")]
    [InlineData("backup target")]
    public async Task SnapshotFile_Restored_HasItsKeysLeasesAccessAndQuotas(string source)
    {
        string[] restore = source switch
        {
            "kvctl's file" => ["snapshot", "restore", Path.Combine(_recorded, "backup.snap")],
            "etcdctl's file" => ["snapshot", "restore", Path.Combine(Folder, "etcd.db.gz")],
            _ => ["backup", "restore", Path.Combine(_recorded, "target"), "--key-file", KeyFile],
        };

        (int code, string output) = await InProcessKvctl.RunAsync([
            .. restore,
            "--data",
            Node.DataPath,
            "--peer",
            Node.PeerAddress,
        ]);

        Assert.True(code == 0, output);
        using IRunningProgram process = Launchers.Any.Start([
            "--data",
            Node.DataPath,
            "--listen",
            Node.ClientAddress,
            "--peer-listen",
            Node.PeerAddress,
        ]);
        await _cluster.HoldsAsync("it is ready", Node.Http.IsReadyAsync);
        using HttpClient root = ClientOf("root");
        AssertSame(GoldenData.Read(_recorded, "keys.json")["items"], (await GetAsync(root, "/v1/kv?prefix="))["items"]);
        AssertSame(GoldenData.Read(Folder, "access.json"), await GetAsync(root, "/v1/auth/access"));
        AssertSame(GoldenData.Read(Folder, "tokens.json"), await GetAsync(root, "/v1/auth/tokens"));
        AssertSame(GoldenData.Read(Folder, "quotas.json"), (await GetAsync(root, "/v1/quotas"))["quotas"]);
        AssertSame(GoldenData.Read(Folder, "settings.json"), await GetAsync(root, "/v1/cluster/settings"));
        if (source != "backup target")
        {
            // Archived changes hold only the leases of their keys.
            Assert.Equal(
                Leases(GoldenData.Read(Folder, "leases.json")),
                Leases((await GetAsync(root, "/v1/leases"))["leases"]!)
            );
        }

        Assert.Equal((int)RulesVersion.Latest, (int)(await GetAsync(root, "/v1/status"))["rulesVersion"]!);

        using HttpClient ada = ClientOf("ada");
        Assert.Equal(HttpStatusCode.OK, await PutAsync(ada, "ada/new"));
        Assert.Equal(HttpStatusCode.Forbidden, await PutAsync(ada, "root/new"));
        Assert.Equal(HttpStatusCode.InsufficientStorage, await PutAsync(ada, "ada/quota/2/new"));
    }

    [Fact]
    public async Task Directory_StartedOrRecovered_IsRefusedUntouched()
    {
        string data = Path.Combine(_recorded, "data");
        string[] start =
        [
            "--data",
            data,
            "--data-key-file",
            KeyFile,
            "--listen",
            Node.ClientAddress,
            "--peer-listen",
            Node.PeerAddress,
        ];
        string[] recover = ["recover", "--data", data, "--data-key-file", KeyFile];

        await GoldenData.AssertRefusedUntouchedAsync(data, start);
        await GoldenData.AssertRefusedUntouchedAsync(data, recover);
    }

    private static void AssertSame(JsonNode? expected, JsonNode? actual) =>
        Assert.True(JsonNode.DeepEquals(expected, actual), actual?.ToJsonString());

    private static string[] Leases(JsonNode list) =>
        [.. list.AsArray().Select(lease => $"{lease!["id"]} {lease["ttl"]}")];

    private static async Task<JsonNode> GetAsync(HttpClient client, string target) =>
        JsonNode.Parse(await client.GetStringAsync(target))!;

    private static async Task<HttpStatusCode> PutAsync(HttpClient client, string key)
    {
        using StringContent value = new("value");
        using HttpResponseMessage response = await client.PutAsync($"/v1/kv/{key}", value);
        return response.StatusCode;
    }

    private HttpClient ClientOf(string user) =>
        new()
        {
            BaseAddress = Node.ClientUrl,
            DefaultRequestHeaders =
            {
                Authorization = new AuthenticationHeaderValue(
                    "Basic",
                    Convert.ToBase64String(Encoding.UTF8.GetBytes($"{user}:secret"))
                ),
            },
        };
}
