using System.Diagnostics;
using System.Text.Json;

namespace RaftStore.EndToEnd.Tests.Chaos;

/// <summary><c>kvctl check</c> as a user runs it, against real processes, which it kills and restarts.</summary>
public sealed class GameDayTests : IAsyncLifetime
{
    private readonly string _directory = Path.Combine(Path.GetTempPath(), $"raftstore-gameday-{Guid.NewGuid():n}");
    private readonly string _report = Path.Combine(Path.GetTempPath(), $"raftstore-gameday-{Guid.NewGuid():n}.html");
    private readonly int _basePort = Ports.NextBase();

    private static string Script => Path.Combine(ServerProgram.RepositoryRoot, "scripts", "cluster.sh");

    [Fact]
    [Trait("Category", "Extended")]
    public async Task Check_DuringKillsAndPartitions_FindsNoFault()
    {
        (int upCode, string up) = await RunAsync("bash", Script, "up");
        Assert.True(upCode == 0, up);

        (int code, string output) = await RunAsync(
            ServerProgram.DotnetPath,
            ServerProgram.KvctlPath,
            "check",
            "--duration",
            "15s",
            "--chaos",
            "kill,pause,partition,oneway,delay,stall,failover,reset",
            "--cluster-script",
            Script,
            "--seed",
            "4",
            "--report",
            _report,
            "-o",
            "json"
        );

        Assert.True(code == 0, output);
        JsonElement json = JsonSerializer.Deserialize<JsonElement>(output.Split('\n')[0]);
        Assert.Equal("linearizable", json.Text("verdict"));
        Assert.True(json.GetProperty("faults").GetInt32() >= 1, output);
        Assert.True(json.GetProperty("answered").GetInt32() >= 200, output);
        Assert.Equal(3, json.GetProperty("stateHash").EnumerateObject().Count() - 1);
        Assert.Contains("Faults</h2>", await File.ReadAllTextAsync(_report));
        string status = "";
        await Eventually.HoldsAsync(
            "three nodes are healthy",
            async () =>
            {
                (_, status) = await RunAsync("bash", Script, "status");
                return status.Split('\n').Count(line => line.Contains(" healthy")) == 3;
            },
            () => status
        );
    }

    public ValueTask InitializeAsync() => ValueTask.CompletedTask;

    public async ValueTask DisposeAsync()
    {
        await RunAsync("bash", Script, "wipe");
        File.Delete(_report);
    }

    private async Task<(int Code, string Output)> RunAsync(string program, params string[] arguments)
    {
        var start = new ProcessStartInfo(program, arguments)
        {
            Environment =
            {
                ["DATA_DIR"] = _directory,
                ["KVCTL_TIMEOUT"] = "40s",
                ["BASE_PORT"] = _basePort.ToString(),
                ["KVCTL_ENDPOINTS"] = $"http://127.0.0.1:{_basePort + 1}",
            },
        };
        ProgramResult ran = await ProgramResult.RunAsync(start);
        return (ran.Code, ran.Printed);
    }
}
