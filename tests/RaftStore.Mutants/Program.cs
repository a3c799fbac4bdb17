using RaftStore.Mutants;

// Usage: RaftStore.Mutants weave PROJECT TARGET    called by the build of the configuration "Mutants"
//        RaftStore.Mutants run [--record] [--within N] [NAME …]
try
{
    string repository = Repository.Root;
    IReadOnlyList<KnownMutant> all = MutantList.ReadAll(repository);
    if (args is ["weave", var project, var target])
    {
        Weaver.WeaveProject(repository, Path.GetFullPath(project), Path.GetFullPath(target), all);
        return 0;
    }

    if (args is ["run", ..] && RunOptions.TryParse(args[1..], all) is { } options)
    {
        using MutantRunner runner = new(repository, options, Console.Out);
        return await runner.RunAsync();
    }

    return Refuse(
        "usage: weave PROJECT TARGET, or run [--record] [--within N] [NAME …]. N must be above 0, and every name must be in a list."
    );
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
