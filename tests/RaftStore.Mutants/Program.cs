using RaftStore.Mutants;

// Usage: RaftStore.Mutants weave PROJECT TARGET    called by the build of the configuration "Mutants"
//        RaftStore.Mutants run [NAME …]
try
{
    string repository = Checkout.Root;
    IReadOnlyList<KnownMutant> all = MutantList.ReadAll(repository);
    if (args is ["weave", var project, var target])
    {
        Weaver.WeaveProject(repository, Path.GetFullPath(project), Path.GetFullPath(target), all);
        return 0;
    }

    if (args is ["run", .. var names] && names.All(name => all.Any(mutant => mutant.Name == name)))
    {
        KnownMutant[] chosen = [.. all.Where(mutant => names.Length == 0 || names.Contains(mutant.Name))];
        using MutantRunner runner = new(repository, chosen, Console.Out);
        return await runner.RunAsync();
    }

    return Refuse("usage: weave PROJECT TARGET, or run [NAME …]. Every name must be in a list.");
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
