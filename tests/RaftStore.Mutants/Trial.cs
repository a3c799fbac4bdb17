namespace RaftStore.Mutants;

/// <summary>One run of a program. It must fail with a mutant, and pass without it.</summary>
/// <param name="Program">The simulator or a test project, by its name in <c>tests</c>.</param>
/// <param name="Arguments">The command line, with a space between the words.</param>
internal sealed record Trial(string Program, string Arguments)
{
    public const string Simulator = "RaftStore.Simulation";

    public static Trial Of(NamedTest test) =>
        new(test.Project, $"-noColor -noLogo -noAutoReporters -stopOnFail -method *{test.Name}");

    public static Trial Of(string scenario, ulong seed) =>
        new(Simulator, $"--scenario {scenario} --first {seed} --seeds 1");
}
