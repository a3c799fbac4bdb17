namespace RaftStore.Mutants;

/// <summary>Reads the lists of mutants. A list is text:
/// <code>
/// = name
/// What happened, in a sentence or two, on one or more lines.
/// test: Project Test_Name       (if a test must notice it, not the simulator)
/// scenario: leases              (if that scenario must notice it, not the main one)
/// @@ src/Some/File.cs
///  a line that stays
/// -a line that is removed
/// +a line that is added
/// </code>
/// Text before the first mutant is a comment.</summary>
public static class MutantList
{
    private const string HeadOfMutant = "= ";
    private const string HeadOfEdit = "@@ ";
    private const string HeadOfTest = "test: ";
    private const string HeadOfScenario = "scenario: ";

    /// <summary>The folder of the lists, from the repository's root.</summary>
    public const string Folder = "tests/RaftStore.Mutants/Lists";

    /// <summary>Reads every list of a repository, in the order of their names.</summary>
    /// <exception cref="FormatException">A list has a wrong format, or two mutants have the same name.</exception>
    public static IReadOnlyList<KnownMutant> ReadAll(string repository)
    {
        List<KnownMutant> all = [];
        foreach (
            string path in Directory.GetFiles(Path.Combine(repository, Folder), "*.txt").Order(StringComparer.Ordinal)
        )
        {
            all.AddRange(Parse(File.ReadAllText(path), Path.GetFileName(path)));
        }

        return all.GroupBy(mutant => mutant.Name).FirstOrDefault(group => group.Count() > 1) is { } twice
            ? throw new FormatException($"two mutants are called '{twice.Key}'")
            : all;
    }

    /// <summary>Reads one list.</summary>
    /// <exception cref="FormatException">The format is wrong; the message names list and line.</exception>
    public static IReadOnlyList<KnownMutant> Parse(string text, string listName)
    {
        List<Draft> drafts = [];
        string[] lines = text.Split('\n');
        for (int i = 0; i < lines.Length; i++)
        {
            string line = lines[i];
            if (line.StartsWith(HeadOfMutant))
            {
                drafts.Add(new Draft { Name = line[HeadOfMutant.Length..].Trim() });
            }
            else if (drafts.Count > 0 && !drafts[^1].TryTake(line))
            {
                throw new FormatException($"{listName}:{i + 1}: '{line}' is not part of a mutant");
            }
        }

        return [.. drafts.Select(draft => draft.Finish(listName))];
    }

    private sealed class Draft
    {
        private readonly List<string> _incident = [];
        private readonly List<(string Path, List<string> Original, List<string> Replacement)> _edits = [];
        private NamedTest? _test;
        private string _scenario = "cluster";

        public required string Name { get; init; }

        public bool TryTake(string line)
        {
            if (line.StartsWith(HeadOfEdit))
            {
                _edits.Add((line[HeadOfEdit.Length..].Trim(), [], []));
                return true;
            }

            return line.Length == 0 || (_edits.Count == 0 ? TryTakeHead(line) : TryTakeEdit(line));
        }

        public KnownMutant Finish(string listName)
        {
            Edit[] edits =
            [
                .. _edits.Select(edit => new Edit(
                    edit.Path,
                    string.Join('\n', edit.Original),
                    string.Join('\n', edit.Replacement)
                )),
            ];
            if (FindLack(edits) is { } lack)
            {
                throw new FormatException($"{listName}: mutant '{Name}' lacks {lack}");
            }

            return new KnownMutant(Name, string.Join(' ', _incident), edits, _test, _scenario);
        }

        private string? FindLack(Edit[] edits)
        {
            if (Name.Length == 0 || !Name.All(letter => letter is '-' or (>= 'a' and <= 'z')))
            {
                return "a name in lower-case letters and hyphens";
            }

            if (_incident.Count == 0)
            {
                return "a sentence that says what happened";
            }

            if (edits.Length == 0 || edits.Any(edit => edit.Original.Length == 0 || edit.Original == edit.Replacement))
            {
                return "a change";
            }

            string condition = $"Mutant.IsOn(\"{Name}\")";
            return edits.Any(edit => edit.Replacement.Contains(condition)) ? null : condition;
        }

        private bool TryTakeHead(string line)
        {
            if (line.StartsWith(HeadOfTest))
            {
                string[] words = line[HeadOfTest.Length..].Split(' ', StringSplitOptions.RemoveEmptyEntries);
                _test = words.Length == 2 ? new NamedTest(words[0], words[1]) : null;
                return _test is not null;
            }

            if (line.StartsWith(HeadOfScenario))
            {
                _scenario = line[HeadOfScenario.Length..].Trim();
                return true;
            }

            _incident.Add(line.Trim());
            return true;
        }

        private bool TryTakeEdit(string line)
        {
            char kind = line[0];
            if (kind is not (' ' or '-' or '+'))
            {
                return false;
            }

            if (kind is ' ' or '-')
            {
                _edits[^1].Original.Add(line[1..]);
            }

            if (kind is ' ' or '+')
            {
                _edits[^1].Replacement.Add(line[1..]);
            }

            return true;
        }
    }
}
