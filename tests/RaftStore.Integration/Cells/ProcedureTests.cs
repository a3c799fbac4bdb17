using System.Text.RegularExpressions;
using Grpc.Core;
using RaftStore.Etcd;
using static RaftStore.TestKit.EtcdCaller;

namespace RaftStore.Integration.Cells;

/// <summary>Runs the commands of <c>docs/cells.md</c>, <c>docs/standby.md</c> and <c>docs/reference/mirror.md</c> as they are written.</summary>
public sealed class ProcedureTests : IDisposable
{
    private static readonly string Page =
        Repository.Read("docs/cells.md") + Repository.Read("docs/standby.md") + Repository.Read("docs/reference/mirror.md");

    private readonly string _directory = Directory.CreateTempSubdirectory("raftstore-cells-").FullName;

    public void Dispose() => Directory.Delete(_directory, recursive: true);

    [Fact]
    public async Task MoveAPrefix_AsDocumented_MovesOnlyThatPrefix()
    {
        using Cell old = await StartAsync("old");
        using Cell next = await StartAsync("new");
        byte[] binary = [.. "orders/"u8, 0, 0xff, 0xfe];
        await old.WriteAsync(Cell.Put("orders/1", "a"), Cell.Put("other/1", "b"), new() { RequestPut = new PutRequest { Key = binary, Value = binary } });
        await next.Client.PutAsync("users/1", "stays");
        string[] steps = Blocks("## Move a prefix");

        using ServerProcess mirror = ServerProcess.StartProgram(Shell(steps[0]));
        await Programs.RunAsync(Shell(steps[1]));
        Task<(int Code, string Output)> early = Programs.TryRunAsync(Shell(steps[2]));
        long last = 0;
        while (!early.IsCompleted)
        {
            last = await old.Client.PutAsync("orders/2", $"{last}");
            await Eventually.PassAsync(TimeSpan.FromMilliseconds(50));
        }

        Assert.Equal(6, (await early).Code);
        Assert.Contains("still writes", (await early).Output);
        await old.Client.PutAsync("orders/2", "last");
        await Programs.RunAsync(Shell(steps[2]));
        Assert.Equal(0, await mirror.ExitCodeAsync());
        await Programs.RunAsync(Shell(steps[3]));

        Assert.Equal([binary, "a"u8.ToArray(), "last"u8.ToArray()], (await next.Client.ListAsync("orders/")).Kvs!.Select(item => item.Value.ToArray()));
        Assert.Equal((0, 1, 0, 1), (await old.CountAsync("orders/"), await old.CountAsync("o"), await next.CountAsync("other/"), await next.CountAsync("u")));
        Assert.Equal(StatusCode.OutOfRange, (await Assert.ThrowsAsync<RpcException>(() => next.CountAsync("orders/", last))).StatusCode);
        Assert.Equal(3, (await Programs.TryRunAsync(Shell(steps[0]))).Code);
    }

    [Fact]
    public async Task Standby_PrimaryIsLost_IsPromotedAndFailsBackAsDocumented()
    {
        using Cell primary = await StartAsync("primary");
        using Cell standby = await StartAsync("standby");
        await primary.Client.PutAsync("k/1", "mirrored");
        using ServerProcess mirror = ServerProcess.StartProgram(Shell(Blocks("## Start the mirror")[0]));
        await standby.VerifyAsync(primary, "", mirror);
        await primary.Client.PutAsync("leased", "1", await primary.Client.GrantAsync(4));
        await Eventually.HoldsAsync("the leased key is mirrored", async () => await standby.CountAsync("leased") == 1);

        // The mirror sleeps through the loss and the promotion.
        mirror.Signal(Signals.Stop);
        await primary.Client.PutAsync("k/lost", "1");
        primary.Cluster.Nodes[0].Kill();
        await Eventually.HoldsAsync("the lag exceeds the lease's time", async () => (await standby.StatusAsync("")).GetProperty("lagSeconds").GetDouble() > 7);
        Assert.False((await standby.StatusAsync("")).TryGetProperty("lagRevisions", out _));
        Assert.Equal(1, await standby.CountAsync("leased"));
        Assert.Contains("may be missing", await Programs.RunAsync(Shell(Blocks("## Promote the standby")[0])));
        await standby.Client.PutAsync("k/2", "new");
        mirror.Signal(Signals.Continue);
        primary.Cluster.Nodes[0].Start();
        Assert.Equal(0, await mirror.ExitCodeAsync());
        await Eventually.HoldsAsync("the leased key expires", async () => await standby.CountAsync("leased") == 0);

        await primary.Cluster.AllReadyAsync();
        using ServerProcess back = ServerProcess.StartProgram(Shell(Blocks("## Fail back")[0]));
        await primary.VerifyAsync(standby, "", back);
        Assert.Equal(["k/1", "k/2"], (await primary.Client.ListAsync("k/")).Kvs!.Select(item => Text(item.Key)));
        back.Signal(Signals.Terminate);
        Assert.Equal(0, await back.ExitCodeAsync());
    }

    [Fact]
    public async Task Manifest_WithTlsHostNamesAndTheDocumentedRoles_MirrorsAndServesMetrics()
    {
        (int from, int to, int metrics) = (Ports.Next(), Ports.Next(), Ports.Next());
        using ServerProcess source = await StartWithTlsAsync("old", "from", from);
        using ServerProcess destination = await StartWithTlsAsync("new", "to", to);
        await Programs.RunAsync(Shell(Blocks("## TLS and users")[0]));
        await Programs.RunAsync(Shell("""
            for cell in old new; do
              kvctl user add tls --no-password --role mirror --context $cell
              KVCTL_NEW_PASSWORD='long and secret' kvctl user add admin --role root --context $cell
              kvctl auth enable --context $cell
            done
            export KVCTL_PASSWORD='long and secret'
            kvctl put orders/1 first --ttl 1h --context old --user admin
            """));
        string arguments = string.Join(' ', Regex.Matches(Page, @"^ +- (--\S+)$", RegexOptions.Multiline).Select(match => $"'{match.Groups[1].Value}'"))
            .Replace("/etc/", "").Replace("orders.primary.example.com:7400", $"localhost:{from}")
            .Replace("raftstore:7400", $"localhost:{to}").Replace("[::]:7402", $"[::]:{metrics}");

        using ServerProcess mirror = ServerProcess.StartProgram(Shell($"kvctl mirror {arguments}"));
        const string AsAdmin = "KVCTL_PASSWORD='long and secret' KVCTL_FROM_PASSWORD='long and secret' kvctl mirror";
        await Programs.RunAsync(Shell($"{AsAdmin} status --wait 1m --from-context old --from-user admin --context new --user admin --prefix orders/"));

        using HttpClient http = new();
        string scraped = await http.GetStringAsync(new Uri($"http://localhost:{metrics}/metrics"));
        Assert.Contains("kvctl_mirror_consistent{prefix=\"orders/\"} 1\n", scraped);
        Assert.All(Regex.Matches(Page, @"kvctl_mirror_\w+"), name => Assert.Contains($"\n{name.Value}{{", scraped));
        string others = arguments[..arguments.LastIndexOf(' ')];
        Assert.Equal(7, (await Programs.TryRunAsync(Shell($"kvctl mirror {others.Replace("orders/", "users/")}"))).Code);
        Assert.Equal(7, (await Programs.TryRunAsync(Shell($"kvctl mirror promote {others}"))).Code);
        await Programs.RunAsync(Shell($"kvctl mirror promote --keep-revision {others}"));
        Assert.Equal(0, await mirror.ExitCodeAsync());
    }

    /// <summary>The shell blocks of a section.</summary>
    private static string[] Blocks(string heading) =>
        [.. Regex.Matches(Page.Split($"\n{heading}\n")[1].Split("\n#")[0], "```sh\n(.*?)```", RegexOptions.Singleline).Select(match => match.Groups[1].Value)];

    /// <summary>A shell with <c>kvctl</c> and its own contexts. If the last command is a plain one, it replaces the shell, and so gets the signals.</summary>
    private string[] Shell(string script)
    {
        string[] lines = [.. script.Trim().Split('\n').Select(line => line.Trim())];
        lines[^1] = lines[^1].StartsWith("kvctl ") ? $"exec \"${{program[@]}}\" {lines[^1]["kvctl ".Length..]}" : lines[^1];
        string start = $"cd '{_directory}'; export XDG_CONFIG_HOME=$PWD; program=(\"$@\"); kvctl() {{ \"${{program[@]}}\" \"$@\"; }}";
        return ["bash", "-ec", string.Join('\n', [start, .. lines]), "bash", .. Programs.Kvctl];
    }

    private async Task<Cell> StartAsync(string context)
    {
        Cell cell = await Cell.StartAsync();
        await Programs.RunAsync(Shell($"kvctl context add {context} --endpoints {cell.Endpoints}"));
        return cell;
    }

    /// <summary>Starts a node with its own CA. The client certificate in the folder belongs to the user <c>tls</c>.</summary>
    private async Task<ServerProcess> StartWithTlsAsync(string context, string folder, int port)
    {
        await Programs.RunAsync(Shell($"kvctl tls init {folder} n1\nkvctl tls client {folder} tls"));
        string path = Path.Combine(_directory, folder);
        ServerProcess node = ServerProcess.Start([
            "--name", "n1", "--data", $"{path}/data", "--listen", $"https://127.0.0.1:{port}", "--peer-listen", $"127.0.0.1:{Ports.Next()}",
            "--tls-cert", $"{path}/n1.crt", "--tls-key", $"{path}/n1.key", "--tls-client-ca", $"{path}/ca.crt", "--tls-client-auth", "optional"]);
        string add = $"kvctl context add {context} --endpoints https://localhost:{port} --cacert {path}/ca.crt\nkvctl put up 1 --context {context}";
        await Eventually.HoldsAsync("the node is up", async () => (await Programs.TryRunAsync(Shell(add))).Code == 0, () => node.Output);
        return node;
    }
}
