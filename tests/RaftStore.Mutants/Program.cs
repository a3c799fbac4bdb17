using RaftStore.Mutants;

// Usage: RaftStore.Mutants weave PROJECT TARGET    called by the build of the configuration "Mutants"
//        RaftStore.Mutants projects                the test projects that must notice some mutant, with semicolons between them
//        RaftStore.Mutants run [--anew] [--record] [--within N] [NAME …]
try
{
    string repository = Repository.Root;
    switch (args)
    {
        case ["weave", var project, var target]:
            Weaver.WeaveProject(repository, Path.GetFullPath(project), Path.GetFullPath(target), MutantList.ReadAll(repository));
            return 0;
        case ["projects"]:
            Console.WriteLine(string.Join(';', MutantList.ReadAll(repository).Select(mutant => mutant.Test?.Project).OfType<string>().Distinct()));
            return 0;
        case ["run", ..]:
            return RunOptions.TryParse(args[1..], MutantList.ReadAll(repository)) is { } options
                ? await new MutantRunner(repository, options, Console.Out).RunAsync()
                : Refuse("run [--anew] [--record] [--within N] [NAME …]: N must be a whole number above 0, and every name must be in a list");
        default:
            return Refuse("usage: weave PROJECT TARGET, or projects, or run [--anew] [--record] [--within N] [NAME …]");
    }
}
catch (FormatException wrong)
{
    return Refuse(wrong.Message);
}

static int Refuse(string why)
{
    Console.Error.WriteLine(why);
    return 2;
}
