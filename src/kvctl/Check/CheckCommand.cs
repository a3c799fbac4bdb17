using RaftStore.Contracts;
using RaftStore.Kvctl.LocalCluster;
using RaftStore.Kvctl.Sessions;
using RaftStore.Kvctl.Terminal;

namespace RaftStore.Kvctl.Check;

/// <summary>
/// <c>kvctl check</c>: runs clients against all nodes, injects faults if asked to, and checks every response.
/// </summary>
internal static class CheckCommand
{
    public static Command Create(KvctlRunner kvctl)
    {
        var duration = new DurationOption("--duration", "How long the clients run.", "30s");
        var chaos = new TextOption(
            "--chaos",
            "FAULT,…",
            "Faults to inject: flood, kill, failover, pause, zonekill, partition, oneway, delay, grey, stall, reset, zone. The last seven need "
                + "--enable-fault-injection. zone and zonekill cut off or kill each zone in turn. grey delays the leader's links."
        );
        var script = new TextOption(
            "--cluster-script",
            "FILE",
            "The script that kill, failover, pause and zonekill use. It is called with kill, start, pause or resume, and a node's name. "
                + "Default: kvctl cluster, which controls only a local cluster."
        );
        var seed = new Option<int?>("--seed")
        {
            Description = "The seed for the random choices. Default: a new one each time.",
            HelpName = "N",
        };
        var clients = new NumberOption<int>("--clients", "Number of clients. Each has one request at a time.", 64)
        {
            Min = 1,
            Max = 1000,
        };
        var keys = new NumberOption<int>("--keys", "Number of keys that are written repeatedly.", 10)
        {
            Min = 1,
            Max = 1000,
        };
        var rate = new NumberOption<int>("--rate", "The maximum requests per second; 0 for no limit.", 0)
        {
            Max = 1_000_000,
        };
        var maxOperations = new NumberOption<int>(
            "--max-operations",
            "End the run after this many operations. Each takes about 300 bytes of memory.",
            CheckRunOptions.DefaultMaxOperations
        )
        {
            Min = 1,
            Max = 1_000_000_000,
        };
        var requestTimeout = new DurationOption(
            "--request-timeout",
            "How long a client waits for a response. After that, the outcome of a write is unknown.",
            "2s"
        );
        Option<string> report = SharedOptions.Text(
            "--report",
            "FILE",
            "check-report.html",
            "The HTML report to write. - is standard output."
        );
        var keep = new FlagOption("--keep-keys", "Keep the keys that the check wrote under check/.");
        var command = new Command(
            "check",
            "Checks that the cluster is linearizable. Runs concurrent clients against all nodes, records every response, then looks for an order of the "
                + "operations that explains them all. Exits with 6 if there is none, if a lease, session or lock breaks a rule, or if the nodes' states "
                + "differ. With --consistency stale, it checks stale reads."
        )
        {
            duration,
            chaos,
            script,
            seed,
            clients,
            keys,
            rate,
            maxOperations,
            requestTimeout,
            report,
            keep,
        };
        command.SetAction(isWrite: false, (session, cancellationToken) =>
        {
            var checkOptions = new CheckRunOptions
            {
                Duration = duration.GetRequiredValue(session),
                Tls = session.Tls,
                Authorization = session.Authorization,
                Faults = ParseFaults(chaos.GetValue(session)),
                Seed = session.Parsed.GetValue(seed) ?? Random.Shared.Next(1, 1_000_000),
                Clients = clients.GetRequiredValue(session),
                Keys = keys.GetRequiredValue(session),
                Rate = rate.GetRequiredValue(session),
                MaxOperations = maxOperations.GetRequiredValue(session),
                RequestTimeout = requestTimeout.GetRequiredValue(session),
                ReportPath = session.Parsed.GetValue(report)!,
                KeepsKeys = keep.GetValue(session),
                Prefix = $"check/{DateTime.UtcNow:yyyyMMddHHmmss}-{Random.Shared.Next(0x10000):x4}/",
                CommandLine = "kvctl " + string.Join(' ', session.Parsed.Tokens.Select(token => token.Value)),
            };
            if (checkOptions.ControlsNodes)
            {
                checkOptions = checkOptions with
                {
                    NodeControl = ChooseNodeControl(script.GetValue(session), checkOptions, session, kvctl),
                };
            }
            else
            {
                session.Refuse("without a fault that kills or pauses nodes", script);
            }

            return RunAsync(session, checkOptions, cancellationToken);
        });
        return command;
    }

    private static async Task<int> RunAsync(
        Session session,
        CheckRunOptions options,
        CancellationToken cancellationToken
    )
    {
        // The pipe is null if the report goes to an ordinary file.
        await using OutputPipe? pipe = await session.OpenPipeAsync(options.ReportPath, cancellationToken);
        if (pipe is null)
        {
            RequireWritable(options.ReportPath);
        }

        if (await session.WaitForLeaderAsync(cancellationToken) is not { } cluster)
        {
            session.Note(
                "check: there is no leader, so every request would be refused; kvctl status shows which nodes are down"
            );
            return ExitCode.Unavailable;
        }

        CheckMembers members = MembersOf(cluster, session);
        IReadOnlyList<CheckTargetNode> nodes = members.Nodes;
        if (
            options.Faults.Any(fault => fault is FaultKind.Zone or FaultKind.ZoneKill)
            && nodes.DistinctBy(node => node.Zone).Count() < 2
        )
        {
            throw new UsageException(
                "--chaos zone and zonekill need members in different zones; start the nodes with --zone"
            );
        }

        session.Note(
            $"check: {nodes.Count} {(nodes.Count == 1 ? "node" : "nodes")} ({string.Join(", ", nodes.Select(node => node.Name))}), {options.Clients} "
                + $"clients, seed {options.Seed}, keys under {options.Prefix}"
        );
        CheckSummary summary = await new CheckRun(session, options, members).RunAsync(cancellationToken);
        byte[] page = Encoding.UTF8.GetBytes(CheckReport.ToPage(summary));
        if (pipe is null)
        {
            await File.WriteAllBytesAsync(options.ReportPath, page, CancellationToken.None);
        }
        else
        {
            await pipe.WriteAsync(page, CancellationToken.None);
        }

        session.Print(session.IsJson ? CheckReport.ToJson(summary) + "\n" : CheckReport.ToText(summary));
        if (summary.CountOf(Verification.Operations.OperationOutcome.Ok) == 0)
        {
            session.Note("check: no request succeeded, so nothing was checked");
            return ExitCode.Unavailable;
        }

        if (!summary.IsSuccess)
        {
            return ExitCode.CheckFailed;
        }

        // A run passes only if its faults went as planned.
        return summary.LacksFaults || summary.HasFailedFaults ? ExitCode.Unavailable : ExitCode.Ok;
    }

    /// <summary>
    /// Collects all members, including learners. A member without a usable client address is reported as skipped.
    /// </summary>
    private static CheckMembers MembersOf(ClusterStatus cluster, Session session)
    {
        List<CheckTargetNode> nodes = [];
        List<SkippedMember> skipped = [];
        foreach (ClusterMember member in cluster.Members)
        {
            if (!IsSafeName(member.Name))
            {
                throw new UsageException(
                    $"the cluster names a member '{TerminalEscaper.Line(member.Name)}', which is not a safe argument for a script"
                );
            }

            bool isLearner = member.Role == "learner";
            if (session.AddressOf(member) is { } endpoint)
            {
                nodes.Add(new CheckTargetNode(member.Name, endpoint, isLearner, member.Zone));
            }
            else
            {
                skipped.Add(new SkippedMember(member.Name, isLearner));
                session.Note($"check: {skipped[^1].Message}");
            }
        }

        if (nodes.Count == 0)
        {
            throw new UsageException("no member's client address is known");
        }

        return new CheckMembers(nodes, skipped);
    }

    /// <summary>
    /// Allows only letters, digits, <c>-</c>, <c>_</c> and <c>.</c>, so that a script cannot mistake the name for an
    /// option or a command.
    /// </summary>
    private static bool IsSafeName(string name) =>
        name.Length > 0
        && char.IsAsciiLetterOrDigit(name[0])
        && name.All(c => char.IsAsciiLetterOrDigit(c) || c is '-' or '_' or '.');

    private static List<FaultKind> ParseFaults(string? text)
    {
        List<FaultKind> faults = [];
        foreach (string part in text?.Split(',', StringSplitOptions.TrimEntries) ?? [])
        {
            faults.Add(
                part switch
                {
                    "flood" => FaultKind.Flood,
                    "kill" => FaultKind.Kill,
                    "pause" => FaultKind.Pause,
                    "partition" => FaultKind.Partition,
                    "oneway" => FaultKind.OneWay,
                    "delay" => FaultKind.Delay,
                    "grey" => FaultKind.Grey,
                    "stall" => FaultKind.Stall,
                    "zone" => FaultKind.Zone,
                    "zonekill" => FaultKind.ZoneKill,
                    "failover" => FaultKind.Failover,
                    "reset" => FaultKind.Reset,
                    _ => throw new UsageException(
                        $"--chaos '{part}' is not one of flood, kill, pause, partition, oneway, delay, stall, failover, reset, zone, zonekill, grey"
                    ),
                }
            );
        }

        return faults;
    }

    private static INodeControl ChooseNodeControl(
        string? script,
        CheckRunOptions options,
        Session session,
        KvctlRunner kvctl
    )
    {
        if (script is null && OperatingSystem.IsWindows() && options.Faults.Contains(FaultKind.Pause))
        {
            throw new UsageException("Windows has no signal that pauses a node. Use --chaos kill or --chaos partition");
        }

        if (script is null)
        {
            return new LocalNodeControl(kvctl, session.Io);
        }

        if (!File.Exists(script))
        {
            throw new UsageException($"--cluster-script '{script}' does not exist");
        }

        return new NodeControlScript(Path.GetFullPath(script));
    }

    /// <summary>Checks that the report can be written, so that a bad path fails before the run starts.</summary>
    private static void RequireWritable(string path)
    {
        try
        {
            using FileStream file = new(path, FileMode.OpenOrCreate, FileAccess.Write);
        }
        catch (Exception exception) when (exception is IOException or UnauthorizedAccessException or ArgumentException)
        {
            throw new UsageException($"--report '{path}' cannot be written: {FileErrors.Of(path, exception)}");
        }
    }
}
