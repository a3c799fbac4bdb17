namespace RaftStore.Simulation.Disk;

/// <summary>
/// A directory in two versions: the visible names and the durable names. Each name refers to a
/// <see cref="SimulatedFile"/> or a <see cref="SimulatedDirectory"/>.
/// </summary>
internal sealed class SimulatedDirectory
{
    /// <summary>On Windows, the methods of <see cref="Path"/> turn slashes into backslashes.</summary>
    public static readonly char[] Separators = ['/', Path.DirectorySeparatorChar];

    /// <summary>Tells this directory from the others on its disk; null until somebody asks.</summary>
    public ulong? Inode { get; set; }

    /// <summary>The names that are visible to programs.</summary>
    public SortedDictionary<string, object> Names { get; } = new(StringComparer.Ordinal);

    /// <summary>The names that certainly survive a power cut.</summary>
    public SortedDictionary<string, object> DurableNames { get; } = new(StringComparer.Ordinal);

    /// <summary>The file or directory at a path relative to this directory; null if there is none.</summary>
    public object? Find(string path, bool durable)
    {
        object? named = this;
        for (int start = 0; start < path.Length; )
        {
            int end = path.IndexOfAny(Separators, start) is >= 0 and int slash ? slash : path.Length;
            if (path.AsSpan(start..end) is not ("" or "."))
            {
                SimulatedDirectory? directory = named as SimulatedDirectory;
                named = (durable ? directory?.DurableNames : directory?.Names)?.GetValueOrDefault(path[start..end]);
            }

            start = end + 1;
        }

        return named;
    }

    /// <summary>The sorted names of either the files or the subdirectories in this directory.</summary>
    public List<string> List<T>(bool durable) =>
        [.. (durable ? DurableNames : Names).Where(pair => pair.Value is T).Select(pair => pair.Key)];

    /// <summary>
    /// Every file below this directory, ordered by name; a file with several names appears once for each.
    /// </summary>
    public IEnumerable<SimulatedFile> AllFiles(bool durable)
    {
        foreach (object named in (durable ? DurableNames : Names).Values)
        {
            IEnumerable<SimulatedFile> files = named is SimulatedDirectory directory
                ? directory.AllFiles(durable)
                : [(SimulatedFile)named];
            foreach (SimulatedFile file in files)
            {
                yield return file;
            }
        }
    }

    /// <summary>Discards the name changes that are not durable, in this directory and its subdirectories.</summary>
    public void Forget()
    {
        Names.Clear();
        foreach ((string name, object named) in DurableNames)
        {
            Names.Add(name, named);
            (named as SimulatedDirectory)?.Forget();
        }
    }

    /// <summary>
    /// Copies the durable or the visible version of this directory tree. Everything in the copy is durable.
    /// </summary>
    public SimulatedDirectory Copy(bool durable, Dictionary<SimulatedFile, SimulatedFile> copies)
    {
        SimulatedDirectory copy = new();
        foreach ((string name, object named) in durable ? DurableNames : Names)
        {
            object copied = named is SimulatedDirectory directory
                ? directory.Copy(durable, copies)
                : CopyOf((SimulatedFile)named, durable, copies);
            copy.Names.Add(name, copied);
            copy.DurableNames.Add(name, copied);
        }

        return copy;
    }

    private static SimulatedFile CopyOf(
        SimulatedFile file,
        bool durable,
        Dictionary<SimulatedFile, SimulatedFile> copies
    )
    {
        if (!copies.TryGetValue(file, out SimulatedFile? copy))
        {
            copies.Add(file, copy = durable ? file.CopyDurable() : file.CopyAsSeen());
        }

        return copy;
    }
}

/// <summary>
/// An atomic change of directory entries. A power cut may undo the change until every directory involved has been
/// synced.
/// </summary>
/// <param name="From">The directory that loses a name; null for none.</param>
/// <param name="Removed">The name of the directory entry to remove.</param>
/// <param name="To">The directory that gains a name; null for none.</param>
/// <param name="Added">The name of the directory entry to add.</param>
/// <param name="Named">The file or directory that the added entry refers to.</param>
internal sealed record DirectoryEntryChange(
    SimulatedDirectory? From,
    string Removed,
    SimulatedDirectory? To,
    string Added,
    object? Named
)
{
    private bool _isFromSynced = From is null;
    private bool _isToSynced = To is null;

    /// <summary>Makes the change visible to programs.</summary>
    public void Show()
    {
        From?.Names.Remove(Removed);
        if (To is not null)
        {
            To.Names[Added] = Named!;
        }
    }

    /// <summary>Makes the change durable.</summary>
    public void Keep()
    {
        From?.DurableNames.Remove(Removed);
        if (To is not null)
        {
            To.DurableNames[Added] = Named!;
        }
    }

    /// <summary>Called when a directory was synced.</summary>
    /// <returns>True if the change is now fully durable.</returns>
    public bool Synced(SimulatedDirectory directory)
    {
        _isFromSynced |= directory == From;
        _isToSynced |= directory == To;
        return _isFromSynced && _isToSynced;
    }
}
