namespace RaftStore.Mutants;

/// <summary>
/// Weaves mutants into source files: the files on disk stay as they are, and the build compiles the copies.
/// </summary>
public static class Weaver
{
    /// <summary>
    /// The entry of <see cref="AppContext"/> in which a worker shares the name of the active mutant with every library.
    /// </summary>
    public const string SwitchName = "RaftStore.ActiveMutant";

    /// <summary>The file that lists the sources that the copies replace, one per line.</summary>
    public const string ReplacedName = "replaced.lst";

    private const string Switch = $$"""
        using System.Runtime.CompilerServices;

        namespace RaftStore;

        /// <summary>Says which of the known bugs is switched on. Exists only in the configuration "Mutants".</summary>
        internal static class Mutant
        {
            private static readonly StrongBox<string> Active = (StrongBox<string>)AppContext.GetData("{{SwitchName}}")!;

            public static bool IsOn(string name) => name == Active.Value;
        }

        """;

    /// <summary>
    /// Writes a project's changed sources, the switch, and the list of what they replace into
    /// <paramref name="target"/>.
    /// </summary>
    /// <exception cref="FormatException">
    /// An original does not occur in its file exactly once, or two edits overlap.
    /// </exception>
    public static void WeaveProject(
        string repository,
        string project,
        string target,
        IReadOnlyList<KnownMutant> mutants
    )
    {
        Directory.CreateDirectory(target);
        string prefix = Path.GetRelativePath(repository, project).Replace('\\', '/') + "/";
        SortedDictionary<string, string> woven = new(StringComparer.Ordinal);
        foreach (string path in mutants.SelectMany(mutant => mutant.Edits).Select(edit => edit.Path).Distinct())
        {
            if (path.StartsWith(prefix))
            {
                woven[path[prefix.Length..]] = Weave(path, File.ReadAllText(Path.Combine(repository, path)), mutants);
            }
        }

        foreach ((string name, string source) in woven)
        {
            WriteIfChanged(Path.Combine(target, name), source);
        }

        if (woven.Count > 0)
        {
            WriteIfChanged(Path.Combine(target, "Mutant.cs"), Switch);
        }

        WriteIfChanged(Path.Combine(target, ReplacedName), string.Concat(woven.Keys.Select(name => name + "\n")));
        foreach (string old in Directory.GetFiles(target, "*.cs", SearchOption.AllDirectories))
        {
            string name = Path.GetRelativePath(target, old).Replace('\\', '/');
            if (!woven.ContainsKey(name) && !(name == "Mutant.cs" && woven.Count > 0))
            {
                File.Delete(old);
            }
        }
    }

    /// <summary>Weaves all mutants of a source file into it.</summary>
    /// <exception cref="FormatException">As for <see cref="WeaveProject"/>.</exception>
    public static string Weave(string path, string source, IReadOnlyList<KnownMutant> mutants)
    {
        List<(int Start, Edit Edit, string Mutant)> matches = [];
        foreach (KnownMutant mutant in mutants)
        {
            foreach (Edit edit in mutant.Edits.Where(edit => edit.Path == path))
            {
                int[] found = [.. Occurrences(source, edit.Original)];
                matches.Add(
                    found.Length == 1
                        ? (found[0], edit, mutant.Name)
                        : throw new FormatException(
                            $"mutant '{mutant.Name}': its original lines occur {found.Length} times in {path}, but must occur exactly once. Correct them in "
                                + $"{MutantList.Folder}:\n{edit.Original}"
                        )
                );
            }
        }

        matches.Sort((left, right) => right.Start.CompareTo(left.Start));
        for (int i = 1; i < matches.Count; i++)
        {
            if (matches[i].Start + matches[i].Edit.Original.Length > matches[i - 1].Start)
            {
                throw new FormatException(
                    $"mutants '{matches[i].Mutant}' and '{matches[i - 1].Mutant}' change the same lines of {path}: give them different ones"
                );
            }
        }

        foreach ((int start, Edit edit, _) in matches)
        {
            source = string.Concat(
                source.AsSpan(0, start),
                edit.Replacement,
                source.AsSpan(start + edit.Original.Length)
            );
        }

        return source;
    }

    private static IEnumerable<int> Occurrences(string source, string original)
    {
        for (int at = source.IndexOf(original); at >= 0; at = source.IndexOf(original, at + 1))
        {
            int end = at + original.Length;
            if ((at == 0 || source[at - 1] == '\n') && (end == source.Length || source[end] == '\n'))
            {
                yield return at;
            }
        }
    }

    private static void WriteIfChanged(string path, string text)
    {
        if (!File.Exists(path) || File.ReadAllText(path) != text)
        {
            Directory.CreateDirectory(Path.GetDirectoryName(path)!);
            File.WriteAllText(path, text);
        }
    }
}
