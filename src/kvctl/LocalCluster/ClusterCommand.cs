using RaftStore.Kvctl.Chaos;
using RaftStore.Kvctl.Sessions;
using RaftStore.Kvctl.Terminal;

namespace RaftStore.Kvctl.LocalCluster;

/// <summary>Runs another kvctl command in this process, and returns its exit code.</summary>
internal delegate Task<int> KvctlRunner(string[] args, CommandIo io, CancellationToken cancellationToken);

/// <summary>A command of <c>kvctl cluster</c> failed. The exception's message gives the cause and a remedy.</summary>
internal sealed class ClusterException(string message, int code = 1) : Exception(message)
{
    /// <summary>The exit code: 2 if the command was refused before it did anything, else 1.</summary>
    public int Code => code;

    /// <summary>The command was refused before it did anything.</summary>
    public static ClusterException Usage(string message) => new(message, ExitCode.Usage);
}

/// <summary>
/// <c>kvctl cluster</c>: runs a cluster on this machine. <c>scripts/cluster.sh</c> builds the programs and then calls
/// this command.
/// </summary>
internal static class ClusterCommand
{
    // The exit codes that a shell reports after SIGINT and SIGTERM: 128 plus the signal's number.
    private const int InterruptedCode = 130;
    private const int TerminatedCode = 143;

    private const string Help =
        "Runs a cluster on this machine, for trying things out. It only ever stops processes that it started.\n\n"
        + "DATA_DIR (.cluster) holds data and logs. Node I serves clients on BASE_PORT+I and peers on BASE_PORT+100+I; the default is 7400. RAFTSTORE "
        + "names the server program; the default came with kvctl, or is on the PATH. The global options do not apply: with authentication "
        + "on, use kvctl login or KVCTL_TOKEN.\n\nExit codes: 0 ok, 1 failed, 2 wrong usage. If a node runs, status, partition, isolate and heal use "
        + "kvctl's codes.";

    public static Command Create(KvctlRunner kvctl)
    {
        var size = new OptionalArgument("SIZE", "3 (the default) or 5. A cluster of three grows to five.");
        var tls = new FlagOption("--tls", "Creates certificates for a new cluster, which then uses only TLS.");
        var zones = new TextOption(
            "--zones",
            "ZONE,…",
            "Gives the nodes of a new cluster these zones in turn, such as a,b,c. With a=10, the nodes of zone a get the leader priority 10."
        );
        var node = new OptionalArgument("NODE", ChaosNodes.Help);
        var groups = new Argument<string[]>("GROUP") { Description = "Nodes, separated by commas, such as 1,2." };
        var readReplica = new FlagOption("--read-replica", "The node joins as a read replica, and never votes.");
        var follow = new FlagOption("-f", "Follows the log.");

        Command Verb(Command command, Func<ClusterManager, ParseResult, Task> run)
        {
            command.SetAction((parsed, cancellationToken) => RunAsync(parsed, kvctl, run, cancellationToken));
            return command;
        }

        Command NodeVerb(
            string name,
            string description,
            Func<ClusterManager, int, Task> run,
            bool allowsLeader = true
        ) =>
            Verb(new(name, description) { node }, async (cluster, parsed) =>
                await run(cluster, await cluster.ResolveAsync(parsed.GetValue(node), allowsLeader))
            );

        return new Command("cluster", Help)
        {
            Verb(
                new("up", "Starts the nodes that do not run, and waits until all are ready.") { size, tls, zones },
                (cluster, parsed) =>
                    cluster.UpAsync(parsed.GetValue(size), parsed.GetValue(tls), parsed.GetValue(zones))
            ),
            Verb(new("down", "Stops every node. The data stays."), (cluster, _) => cluster.DownAsync()),
            Verb(new("status", "Shows the processes and the members."), (cluster, _) => cluster.StatusAsync()),
            NodeVerb("kill", "Kills a node (SIGKILL), like a crash.", (cluster, number) => cluster.KillAsync(number)),
            NodeVerb("stop", "Shuts a node down gracefully (SIGTERM). Not on Windows.", (cluster, number) =>
                cluster.StopAsync(number)
            ),
            NodeVerb(
                "start",
                "Starts a node again, and waits up to 20 s until it has loaded its data.",
                (cluster, number) => cluster.StartAsync(number),
                allowsLeader: false
            ),
            NodeVerb(
                "pause",
                "Freezes a node (SIGSTOP), like a machine that hangs. Not on Windows.",
                (cluster, number) => cluster.PauseAsync(number)
            ),
            NodeVerb(
                "resume",
                "Resumes a paused node (SIGCONT).",
                (cluster, number) => cluster.ResumeAsync(number),
                allowsLeader: false
            ),
            Verb(
                new("partition", "Partitions the nodes into groups. A node in no group still reaches all.") { groups },
                (cluster, parsed) => cluster.ChaosAsync(["partition", .. parsed.GetValue(groups) ?? []])
            ),
            NodeVerb("isolate", "Cuts a node off from all others.", (cluster, number) =>
                cluster.ChaosAsync("isolate", $"n{number}")
            ),
            Verb(new("heal", "Ends all partitions and other faults."), (cluster, _) => cluster.HealAsync()),
            Verb(
                new("add", "Adds a node, which becomes a voter once it has caught up.") { readReplica },
                (cluster, parsed) => cluster.Membership.AddAsync(parsed.GetValue(readReplica))
            ),
            NodeVerb("remove", "Removes a node from the cluster, and deletes its data.", (cluster, number) =>
                cluster.Membership.RemoveAsync(number)
            ),
            NodeVerb(
                "replace",
                "Replaces a node with an empty one. The old data is deleted once the new node is a voter.",
                (cluster, number) => cluster.Membership.ReplaceAsync(number)
            ),
            Verb(new("logs", "Shows the end of a node's log.") { node, follow }, async (cluster, parsed) =>
                await cluster.LogsAsync(await cluster.ResolveAsync(parsed.GetValue(node)), parsed.GetValue(follow))
            ),
            Verb(new("wipe", "Stops every node, and deletes the cluster's data and logs."), (cluster, _) =>
                cluster.WipeAsync()
            ),
        };
    }

    private static async Task<int> RunAsync(
        ParseResult parsed,
        KvctlRunner kvctl,
        Func<ClusterManager, ParseResult, Task> run,
        CancellationToken cancellationToken
    )
    {
        // System.CommandLine waits for the cleanup after Ctrl-C only if it already has this method's task. Yield to
        // return the task before the work starts.
        await Task.Yield();
        int signalCode = InterruptedCode;
        using var terminated = PosixSignalRegistration.Create(PosixSignal.SIGTERM, _ => signalCode = TerminatedCode);
        CommandIo io = ((KvctlRootCommand)parsed.RootCommandResult.Command).Io;
        var context = new ClusterContext(io, kvctl, cancellationToken);
        var cluster = new ClusterManager(context, new NodeSupervisor(context));
        try
        {
            // Validate the timeout now. A nested kvctl command would refuse it only after this one has made changes.
            if (context.Io.Variable("KVCTL_TIMEOUT") is { } timeout)
            {
                Durations.Parse("KVCTL_TIMEOUT", timeout);
            }

            await run(cluster, parsed);
            return ExitCode.Ok;
        }
        catch (OperationCanceledException)
        {
            await cluster.AbortUpAsync(isInterrupted: true);
            return signalCode;
        }
        catch (Exception e) when (e is ClusterException or UsageException or IOException or UnauthorizedAccessException)
        {
            if (e.Message.Length > 0)
            {
                io.Error.WriteLine(e.Message);
            }

            await cluster.AbortUpAsync(isInterrupted: false);
            return e switch
            {
                ClusterException failure => failure.Code,
                UsageException => ExitCode.Usage,
                _ => 1,
            };
        }
    }
}
