using RaftStore.Simulation.Clients;

namespace RaftStore.EndToEnd.Tests;

/// <summary>
/// Uses strace to kill a process (SIGKILL) just before one of its disk calls, again and again on one directory, each
/// time at another call. What the process has written stays in the page cache; the simulator tests power cuts.
/// </summary>
[Trait("Category", "Extended")]
public sealed class CrashPointTests
{
    private const int Keys = 4;
    private const int Rounds = 8;
    private const int Never = 60_000;
    private const int SigKill = 128 + Signals.Kill;

    private static readonly TimeSpan Deadline = TimeSpan.FromMinutes(2);

    // Which call, and the number of that call on one thread. The first ones form the node, before anything can be
    // written. Then come those of the log, which fills each new segment with zeros in 64 writes and syncs, then those
    // of snapshots and restarts. Two runs never reach their call: however slow the machine, they write enough for a
    // snapshot, and the second compacts what the first has written.
    private static readonly (string Call, int Count)[] Points =
    [
        ("mkdir", 1),
        ("mkdir", 3),
        ("rename", 1),
        ("rename", 2),
        ("rename", 3),
        ("fsync", 2),
        ("fsync", 5),
        ("fdatasync", 3),
        ("pwrite64", 2),
        ("fdatasync", 2),
        ("fdatasync", 40),
        ("fdatasync", Never),
        ("rename", 1),
        ("pwrite64", 30),
        ("fsync", 1),
        ("fsync", 2),
        ("fsync", 3),
        ("rename", 1),
        ("fdatasync", Never),
        ("unlink", 1),
        ("fdatasync", 1),
        ("pwrite64", 3),
        ("fdatasync", 6),
    ];

    [Fact]
    public async Task Process_KilledAtDiskCalls_KeepsAcknowledgedWrites()
    {
        Requires.Strace();
        using var cluster = new LoopbackCluster(1, "--snapshot-log-size", "64KiB");
        TestNode node = cluster.Nodes[0];
        var history = new AcknowledgedHistory();
        int killed = 0;
        foreach ((string call, int count) in Points)
        {
            // With its diagnostics on, the runtime creates and deletes files of its own.
            node.Start([
                "env",
                "DOTNET_EnableDiagnostics=0",
                "strace",
                "-D",
                "-f",
                "-q",
                "-o",
                "/dev/null",
                "-e",
                $"trace={call}",
                "-e",
                $"inject={call}:signal=SIGKILL:when={count}",
            ]);
            await LiveAsync(cluster, history, $"{call}{count}");
            killed += await EndAsync(node) ? 1 : 0;
        }

        node.Start();
        await cluster.HoldsAsync("it serves after all of that", node.Http.IsReadyAsync, Deadline);
        await ReadAllAsync(node, history);

        IReadOnlyList<string> violations = history.FindViolations();
        Assert.True(violations.Count == 0, $"{string.Join('\n', violations)}\n{cluster.Logs}");
        Assert.True(
            killed >= Points.Length / 2,
            $"only {killed} lives ended at the call that was meant: the others had none"
        );
        Assert.True(
            await LoopbackCluster.StatusNumberAsync(node, "snapshotIndex") > 0,
            "no process got as far as a snapshot"
        );
        Assert.True(
            await LoopbackCluster.StatusNumberAsync(node, "compactedRevision") > 0,
            "no process got as far as a compaction"
        );
    }

    /// <summary>Checks the data, compacts, and writes, until finished or until the process is dead.</summary>
    private static async Task LiveAsync(LoopbackCluster cluster, AcknowledgedHistory history, string life)
    {
        TestNode node = cluster.Nodes[0];
        await cluster.HoldsAsync(
            $"it serves, or ended, in its life {life}",
            async () => node.Process.HasExited || await node.Http.IsReadyAsync(),
            Deadline
        );
        await ReadAllAsync(node, history);
        long revision = await LoopbackCluster.StatusNumberAsync(node, "revision");
        if (revision > 1)
        {
            await node.Http.SendJsonAsync(HttpMethod.Post, "/v1/compact", $$"""{"revision":{{revision}}}""");
        }

        for (int round = 0; round < Rounds && !node.Process.HasExited; round++)
        {
            await Task.WhenAll(
                Enumerable.Range(0, Keys).Select(key => WriteAsync(node, history, key, $"{life}.{round}.{key}"))
            );
        }
    }

    /// <summary>Kills a process that did not reach its call.</summary>
    /// <returns>True if the call killed it.</returns>
    private static async Task<bool> EndAsync(TestNode node)
    {
        bool isGone = node.Process.HasExited;
        node.Process.Kill();
        int code = await node.Process.ExitCodeAsync(Deadline);
        Assert.True(code == SigKill, $"it ended with {code}, and not by the signal:\n{node.Output}");
        return isGone;
    }

    private static async Task WriteAsync(TestNode node, AcknowledgedHistory history, int key, string value)
    {
        // Long, so that a few of them trigger a snapshot.
        string whole = value + Incompressible.Text(8 << 10);
        long begun = history.Begin();
        NodeResponse response = await node.Http.PutAsync(Name(key), whole);
        if (response.Outcome == Outcome.Done)
        {
            history.WriteAcknowledged(Name(key), whole, response.Revision, begun);
        }
        else if (response.Outcome == Outcome.Unknown)
        {
            history.WriteUnknown(Name(key), whole);
        }
    }

    private static async Task ReadAllAsync(TestNode node, AcknowledgedHistory history)
    {
        for (int key = 0; key < Keys; key++)
        {
            long begun = history.Begin();
            NodeResponse response = await node.Http.GetAsync(Name(key));
            if (response.Outcome == Outcome.Done)
            {
                history.ReadCompleted(Name(key), response.Value, response.ModRevision, response.Revision, begun);
            }
        }
    }

    private static string Name(int key) => $"crash/{key}";
}
