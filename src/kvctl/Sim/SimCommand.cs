using RaftStore.Kvctl.Sessions;
using RaftStore.Kvctl.Terminal;
using RaftStore.Simulation;

namespace RaftStore.Kvctl.Sim;

/// <summary><c>kvctl sim</c>: simulates whole clusters under faults, in virtual time.</summary>
internal static class SimCommand
{
    /// <summary>The maximum for both the first seed and the number of seeds, so that their sum cannot overflow.</summary>
    private const ulong MaxSeed = long.MaxValue / 2;

    public static Command Create()
    {
        var seed = new Option<string?>(
            "--seed")
        {
            Description = "Runs this seed and prints what happened. A seed gives the same run on every machine; the last line is its trace hash.",
            HelpName = "N"
        };
        var seeds = new Option<string?>(
            "--seeds")
        { Description = "Runs this many seeds on all cores and lists those that violated an invariant.", HelpName = "N" };
        var first = new Option<string?>("--first") { Description = "The first seed of --seeds. Default: 1", HelpName = "F" };
        var command = new Command("sim",
            "Simulates a cluster with failing disks, networks and processes. Checks its invariants after every step. Needs no running node and writes no "
            + "file. Exits with 6 if an invariant was violated, or if 1000 or more seeds missed a coverage point.")
        {
            seed, seeds, first,
        };
        command.SetAction(isWrite: false, (session, cancellationToken) =>
        {
            if (session.IsJson)
            {
                throw new UsageException("sim has no JSON output");
            }

            SimulationArguments request = Check(
                Parse("--seed", session.Parsed.GetValue(seed)), Parse("--seeds", session.Parsed.GetValue(seeds)),
                    Parse("--first", session.Parsed.GetValue(first)));
            using var output = new StreamWriter(session.Io.Output, new UTF8Encoding(false), leaveOpen: true) { AutoFlush = session.Io.IsOutputTerminal };

            // Only this command loads the simulator.
            return Task.FromResult(Run(request, output, session.Io.Error, cancellationToken));
        });
        return command;
    }

    private static int Run(SimulationArguments request, TextWriter output, TextWriter progress, CancellationToken cancellationToken) => request.IsStory
        ? TracePrinter.Print(request.First, output)
        : SeedBatchRunner.Run(request.First, request.Count, output, progress, "kvctl sim --seed", cancellationToken);

    private static SimulationArguments Check(ulong? seed, ulong? seeds, ulong? first) => (seed, seeds, first) switch
    {
        ({ } one, null, null) => new SimulationArguments(IsStory: true, one, 1),
        (null, 0, _) => throw new UsageException("--seeds '0' is too few: give at least 1"),
        (null, { } count, _) => new SimulationArguments(IsStory: false, first ?? 1, count),
        ({ }, null, { }) => throw new UsageException("--first only works with --seeds"),
        (null, null, _) => throw new UsageException("sim needs --seed or --seeds"),
        _ => throw new UsageException("give either --seed or --seeds, not both"),
    };

    private static ulong? Parse(string name, string? text)
    {
        if (text is null)
        {
            return null;
        }

        return ulong.TryParse(text, NumberStyles.None, CultureInfo.InvariantCulture, out ulong number) && number < MaxSeed
            ? number
            : throw new UsageException($"{name} '{text}' is not a whole number from 0 to {MaxSeed - 1}");
    }

    private sealed record SimulationArguments(bool IsStory, ulong First, ulong Count);
}
