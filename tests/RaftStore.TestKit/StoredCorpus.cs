namespace RaftStore.TestKit;

/// <summary>
/// The interesting inputs of a decoder, stored in the repository as Fuzzing/Corpus/NAME.txt of the test project: one
/// per line in base 64, the shortest known for each code path. With FUZZ_KEEP=true (scripts/fuzz.sh --keep) a run
/// writes its findings there; other runs only read.
/// </summary>
internal sealed class StoredCorpus
{
    /// <summary>Longer inputs are not stored, because people review the changes to the file.</summary>
    private const int MaxInputBytes = 4 << 10;

    /// <summary>Maximum number of stored inputs; the shortest are kept.</summary>
    private const int MaxInputs = 200;

    private readonly string _path;
    private readonly SortedDictionary<string, byte[]> _shortest = new(StringComparer.Ordinal);

    private StoredCorpus(string path, IReadOnlyList<byte[]> inputs)
    {
        _path = path;
        Inputs = inputs;
    }

    /// <summary>The contents of the file.</summary>
    public IReadOnlyList<byte[]> Inputs { get; }

    private static bool IsKeeping => Environment.GetEnvironmentVariable("FUZZ_KEEP") == "true";

    /// <summary>Reads the corpus called <paramref name="name"/>, which must exist unless this run writes it.</summary>
    public static StoredCorpus Load(string name)
    {
        // From bin/CONFIGURATION/FRAMEWORK back to the project, so that git sees what a run stores.
        string path = Path.GetFullPath(
            Path.Combine(AppContext.BaseDirectory, "../../../Fuzzing/Corpus", name + ".txt")
        );
        string[] lines = IsKeeping && !File.Exists(path) ? [] : File.ReadAllLines(path);
        return new StoredCorpus(path, [.. lines.Select(Convert.FromBase64String)]);
    }

    /// <summary>
    /// Stores <paramref name="input"/> if no shorter one is known that reaches <paramref name="codePath"/>.
    /// </summary>
    public void Keep(string codePath, byte[] input)
    {
        if (
            input.Length <= MaxInputBytes
            && (!_shortest.TryGetValue(codePath, out byte[]? known) || input.Length < known.Length)
        )
        {
            _shortest[codePath] = input;
        }
    }

    /// <summary>Writes the stored inputs, if the run should.</summary>
    public void Save()
    {
        if (!IsKeeping)
        {
            return;
        }

        Directory.CreateDirectory(Path.GetDirectoryName(_path)!);
        IEnumerable<byte[]> kept = _shortest
            .Values.OrderBy(input => input.Length)
            .ThenBy(Convert.ToHexString, StringComparer.Ordinal)
            .Take(MaxInputs);
        File.WriteAllLines(_path, kept.Select(Convert.ToBase64String));
    }
}
