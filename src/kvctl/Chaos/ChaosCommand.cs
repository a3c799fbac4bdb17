using RaftStore.Client;
using RaftStore.Kvctl.Sessions;
using RaftStore.Kvctl.Terminal;
using RaftStore.Node;

namespace RaftStore.Kvctl.Chaos;

/// <summary>
/// <c>kvctl chaos</c>: injects faults into nodes that run with <c>--enable-fault-injection</c>, and heals those faults.
/// </summary>
internal static class ChaosCommand
{
    public static Command Create() =>
        new(
            "chaos",
            "Injects network, disk and clock faults. The nodes must run with --enable-fault-injection, as scripts/cluster.sh starts them. A fault lasts until "
                + "chaos heal or a restart of the node."
        )
        {
            CreatePartition(),
            CreateIsolate(),
            CreateZone(),
            CreateOneway(),
            CreateDelay(),
            CreateStall(),
            CreateSkew(),
            CreateHeal(),
            ChaosStatusCommand.Create(),
        };

    private static Command CreatePartition()
    {
        var groups = new Argument<string[]>("GROUP")
        {
            Description = "Nodes separated by commas, such as 1,2. A node in no group still reaches every other.",
            Arity = new ArgumentArity(2, 16),
        };
        var command = new Command("partition", "Partitions the network between groups of nodes.") { groups };
        SetAction(command, (session, nodes, plan) =>
        {
            string[] words = session.Parsed.GetValue(groups)!;

            // Looking up all groups together refuses a node that is in two of them.
            nodes.FindAll(words);
            IReadOnlyList<ChaosNode>[] parts = [.. words.Select(word => nodes.FindAll([word]))];
            if (Array.Exists(parts, part => part.Count == 0))
            {
                throw new UsageException("a group is empty");
            }

            plan.Partition(parts);
            return string.Join(" | ", parts.Select(part => string.Join(", ", part.Select(node => node.Name))))
                + " are cut from each other";
        });
        return command;
    }

    private static Command CreateIsolate()
    {
        var node = new TextArgument("NODE", ChaosNodes.Help);
        var command = new Command("isolate", "Partitions a node from all others.") { node };
        SetAction(command, (session, nodes, plan) =>
        {
            ChaosNode one = nodes.Find(node.GetValue(session));
            RequireOthers(nodes, "there is nothing to cut it from");
            plan.Partition([
                [one],
                [.. nodes.Except(one)],
            ]);
            return $"{one.Name} is cut from all others";
        });
        return command;
    }

    private static Command CreateZone()
    {
        var zone = new TextArgument("ZONE", "A zone, as kvctl status shows it.");
        var command = new Command("zone", "Partitions all nodes of a zone from all others.") { zone };
        SetAction(command, (session, nodes, plan) =>
        {
            string name = zone.GetValue(session);
            ChaosNode[] inside = [.. nodes.All.Where(node => node.Zone == name)];
            ChaosNode[] outside = [.. nodes.All.Where(node => node.Zone != name)];
            if (inside.Length == 0 || outside.Length == 0)
            {
                throw new UsageException(
                    $"{(inside.Length > 0 ? "every" : "no")} node is in zone '{name}'; kvctl status shows the zones"
                );
            }

            plan.Partition([inside, outside]);
            return $"zone {name} ({Names(inside)}) is cut from all others";
        });
        return command;
    }

    private static Command CreateOneway()
    {
        var from = new TextArgument("FROM", ChaosNodes.Help);
        var to = new TextArgument("TO", ChaosNodes.Help);
        var command = new Command("oneway", "Drops messages from one node to another, but not in the other direction.")
        {
            from,
            to,
        };
        SetAction(command, (session, nodes, plan) =>
        {
            ChaosNode[] pair = [.. nodes.FindAll([from.GetValue(session), to.GetValue(session)])];
            if (pair.Length != 2)
            {
                throw new UsageException("oneway takes two nodes, the sender and the receiver");
            }

            plan.Cut(pair[0], pair[1]);
            return $"messages from {pair[0].Name} to {pair[1].Name} are lost";
        });
        return command;
    }

    private static Command CreateDelay()
    {
        var delay = new TextArgument("DURATION", "How long to delay each message, such as 200ms; at most 60s.");
        Argument<string[]> senders = Nodes("The nodes whose messages are delayed. Default: all.");
        var command = new Command("delay", "Delays the messages that nodes send.") { delay, senders };
        int DelayMs(Session session) => Milliseconds(delay.GetValue(session), ChaosPlan.MaxDelay, "60s");
        SetAction(
            command,
            validate: session => DelayMs(session),
            (session, nodes, plan) =>
            {
                int delayMs = DelayMs(session);
                RequireOthers(nodes, "it sends messages to nobody");
                IReadOnlyList<ChaosNode> slow = Chosen(nodes, session.Parsed.GetValue(senders));
                foreach (ChaosNode sender in slow)
                {
                    plan.Add(
                        sender,
                        new FaultChange
                        {
                            To = [.. nodes.Except(sender).Select(other => other.Name)],
                            DelayMs = delayMs,
                        }
                    );
                }

                return $"messages from {Names(slow)} are delayed by {delayMs} ms";
            }
        );
        return command;
    }

    private static Command CreateStall()
    {
        var node = new TextArgument("NODE", ChaosNodes.Help);
        var stall = new Argument<string>("DURATION")
        {
            Description = "How long to delay each write to its log, such as 3s; at most 10m.",
            DefaultValueFactory = _ => "3s",
        };
        var command = new Command("stall", "Makes a node's disk hang: each write to its log waits.") { node, stall };
        int StallMs(Session session) => Milliseconds(session.Parsed.GetValue(stall)!, ChaosPlan.MaxLogStall, "10m");
        SetAction(
            command,
            validate: session => StallMs(session),
            (session, nodes, plan) =>
            {
                ChaosNode one = nodes.Find(node.GetValue(session));
                int stallMs = StallMs(session);
                plan.Add(one, new FaultChange { StallLogMs = stallMs });
                return $"each write to the log of {one.Name} waits {stallMs} ms";
            }
        );
        return command;
    }

    private static Command CreateSkew()
    {
        var node = new TextArgument("NODE", ChaosNodes.Help);
        var factor = new TextArgument("FACTOR", "The speed of its clock, from 0.1 to 10. 1 is normal.");
        var command = new Command("skew", "Makes a node's clock fast or slow.") { node, factor };
        double ClockFactor(Session session) => ParseFactor(factor.GetValue(session));
        SetAction(
            command,
            validate: session => ClockFactor(session),
            (session, nodes, plan) =>
            {
                ChaosNode one = nodes.Find(node.GetValue(session));
                double times = ClockFactor(session);
                plan.Add(one, new FaultChange { TickFactor = times });
                return $"the clock of {one.Name} runs at {times} times normal speed";
            }
        );
        return command;
    }

    private static Command CreateHeal()
    {
        Argument<string[]> nodes = Nodes("The nodes to heal. Default: all.");
        var command = new Command("heal", "Removes all injected faults.") { nodes };
        command.SetAction(isWrite: false, async (session, cancellationToken) =>
        {
            ChaosNodes all = await ChaosNodes.FindAsync(session, cancellationToken);
            IReadOnlyList<ChaosNode> chosen = Chosen(all, session.Parsed.GetValue(nodes));
            string?[] problems = await Task.WhenAll(
                chosen.Select(node =>
                    node.TryAsync(address => session.Client.Faults.HealAsync(address, cancellationToken))
                )
            );
            foreach ((ChaosNode node, string? problem) in chosen.Zip(problems).Where(done => done.Second is not null))
            {
                session.Note($"{node.Name} may still have faults: {problem}");
            }

            if (Array.TrueForAll(problems, problem => problem is null))
            {
                Print(session, $"{Names(chosen)}: healed");
                return ExitCode.Ok;
            }

            return ExitCode.Unavailable;
        });
        return command;
    }

    /// <summary>Sets a command's action to inject faults.</summary>
    /// <param name="build">Adds the faults to the plan, and returns the success message.</param>
    private static void SetAction(Command command, Func<Session, ChaosNodes, ChaosPlan, string> build) =>
        SetAction(command, _ => { }, build);

    /// <param name="validate">Validates the arguments before any request is sent.</param>
    private static void SetAction(
        Command command,
        Action<Session> validate,
        Func<Session, ChaosNodes, ChaosPlan, string> build
    ) => command.SetAction(isWrite: false, async (session, cancellationToken) =>
        {
            validate(session);
            ChaosNodes nodes = await ChaosNodes.FindAsync(session, cancellationToken);
            var plan = new ChaosPlan();
            string done = build(session, nodes, plan);
            (IReadOnlyList<string> failures, bool isAnyDone) = await plan.ApplyAsync(session.Client, cancellationToken);
            foreach (string failure in failures)
            {
                session.Note(failure);
            }

            if (failures.Count > 0)
            {
                session.Note(
                    isAnyDone
                        ? "the other faults are in place; see kvctl chaos status, end them with kvctl chaos heal"
                        : "nothing was changed"
                );
                return ExitCode.Unavailable;
            }

            Print(session, done);
            return ExitCode.Ok;
        });

    private static void Print(Session session, string text) =>
        session.Print((session.IsJson ? Json.Write(json => json.WriteString("done", text)) : text) + "\n");

    private static Argument<string[]> Nodes(string description) =>
        new("NODE") { Description = description, Arity = ArgumentArity.ZeroOrMore };

    private static IReadOnlyList<ChaosNode> Chosen(ChaosNodes nodes, string[]? words) =>
        words is { Length: > 0 } ? nodes.FindAll(words) : nodes.All;

    private static string Names(IEnumerable<ChaosNode> nodes) => string.Join(", ", nodes.Select(node => node.Name));

    private static int Milliseconds(string text, TimeSpan max, string maxText)
    {
        TimeSpan time = Durations.Parse("DURATION", text);
        if (time > max)
        {
            throw new UsageException($"DURATION '{text}' is not between 1ms and {maxText}");
        }

        return (int)time.TotalMilliseconds;
    }

    private static double ParseFactor(string text)
    {
        const NumberStyles Styles = NumberStyles.AllowLeadingSign | NumberStyles.AllowDecimalPoint;
        if (
            double.TryParse(text, Styles, CultureInfo.InvariantCulture, out double factor)
            && factor is >= NodeClock.MinFactor and <= NodeClock.MaxFactor
        )
        {
            return factor;
        }

        throw new UsageException(
            $"FACTOR '{text}' is not a number between {NodeClock.MinFactor} and {NodeClock.MaxFactor}"
        );
    }

    private static void RequireOthers(ChaosNodes nodes, string consequence)
    {
        if (nodes.All.Count == 1)
        {
            throw new UsageException($"{nodes.All[0].Name} is the only node: {consequence}");
        }
    }
}
