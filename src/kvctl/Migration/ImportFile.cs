using RaftStore.Client;
using RaftStore.Kvctl.Sessions;
using RaftStore.Kvctl.Terminal;

namespace RaftStore.Kvctl.Migration;

/// <summary>The input of <c>kvctl import</c>, after it has been checked from beginning to end.</summary>
/// <param name="Puts">
/// The file's keys under their full names, in the file's order. An ndjson file is read again by each enumeration.
/// </param>
/// <param name="Count">The number of <paramref name="Puts"/>.</param>
/// <param name="Prefix">
/// A prefix of all keys: the one that the user gave, or else the folder that the keys have in common.
/// </param>
internal sealed record ImportFile(IEnumerable<ImportChange> Puts, long Count, byte[] Prefix)
{
    /// <summary>
    /// The range from the lowest key to the highest. This reads the file again, which must have a key.
    /// </summary>
    public KeyRange FindBounds()
    {
        ByteSequence low = default;
        ByteSequence high = default;
        foreach (ByteSequence key in Puts.Select(put => put.Key))
        {
            if (low.IsEmpty || key < low)
            {
                low = key;
            }

            if (key > high)
            {
                high = key;
            }
        }

        return KeyRange.Between(low, KeyRange.Only(high).End);
    }

    /// <param name="input">A seekable stream, which must stay open while <see cref="Puts"/> is used.</param>
    /// <exception cref="UsageException">The file is malformed, or does not go with the prefix.</exception>
    public static ImportFile Read(
        Session session,
        Stream input,
        ImportOptions options,
        CancellationToken cancellationToken
    )
    {
        IEnumerable<ImportChange> puts = Parse(session, input, options, cancellationToken);

        // The folder is --prefix with a final slash; empty without --prefix.
        byte[] folder = FileFormat.AsFolder(session, options.Prefix);
        long count = 0;
        long keysInFolder = 0;
        int longestKeyBytes = 0;
        ReadOnlyMemory<byte> common = default;
        ByteSequence keyOutsideFolder = default;
        ProgressTimer progress = new();
        foreach (ByteSequence key in puts.Select(put => put.Key))
        {
            common = count == 0 ? key.Memory : common[..common.Span.CommonPrefixLength(key.Span)];
            count++;
            if (key.Span.StartsWith(folder))
            {
                keysInFolder++;
            }
            else
            {
                keyOutsideFolder = key;
            }

            longestKeyBytes = Math.Max(longestKeyBytes, key.Length);
            if (progress.TryPass())
            {
                session.Note($"checked {TextFormat.Count(count, "key")} so far");
            }
        }

        // Without --prefix, use the keys' common prefix, up to its last slash.
        if (folder is [])
        {
            return new(puts, count, common[..(common.Span.LastIndexOf((byte)'/') + 1)].ToArray());
        }

        // An ndjson or Consul export has full keys. Importing it to the same prefix must not add the prefix a second
        // time.
        if (options.Format != FileFormat.Json && keysInFolder > 0)
        {
            if (keysInFolder != count)
            {
                throw new UsageException(
                    $"some keys of {options.What} begin with --prefix, but '{TerminalEscaper.Line(keyOutsideFolder.Span)}' does not. "
                        + "Leave out --prefix, or export only the keys that you want"
                );
            }

            return new(puts, count, folder);
        }

        if (folder.Length + longestKeyBytes > Kv.HardLimits.MaxKeyBytes)
        {
            throw new UsageException(
                $"with --prefix, a key of {options.What} is longer than {Kv.HardLimits.MaxKeyBytes >> 10} KiB"
            );
        }

        return new(puts.Select(put => put with { Key = (byte[])[.. folder, .. put.Key.Span] }), count, folder);
    }

    private static IEnumerable<ImportChange> Parse(
        Session session,
        Stream input,
        ImportOptions options,
        CancellationToken cancellationToken
    )
    {
        if (options.Format == FileFormat.Ndjson)
        {
            return NdjsonFormat.Read(input, options.What, cancellationToken);
        }

        using JsonFile file = new(input, options.What);
        return options.Format == FileFormat.Consul
            ? ConsulFormat.Read(file, session.Note)
            : new NestedJsonReader(file).Read(session.Note);
    }
}

/// <summary>The options of an import.</summary>
/// <param name="Path">The file, or <c>-</c> for standard input.</param>
/// <param name="Format">One of the constants of <see cref="FileFormat"/>.</param>
/// <param name="Prefix">The value of <c>--prefix</c>; empty for none.</param>
internal sealed record ImportOptions(string Path, string Format, byte[] Prefix, bool IsDryRun, bool Prunes)
{
    /// <summary>The file's name in error messages.</summary>
    public string What => Path == "-" ? "standard input" : $"'{Path}'";
}
