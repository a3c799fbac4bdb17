using RaftStore.Client;
using RaftStore.Kvctl.Sessions;
using RaftStore.Kvctl.Terminal;

namespace RaftStore.Kvctl.Migration;

/// <summary>One input of <c>kvctl import</c>.</summary>
/// <param name="path">The file or directory, or <c>-</c> for standard input.</param>
/// <param name="format">One of the constants of <see cref="FileFormat"/>.</param>
/// <param name="earlier">The previous input of the same import; null for none.</param>
internal sealed class ImportFile(Session session, string path, string format, ImportFile? earlier) : IDisposable
{
    private readonly SettingList _settings = new(earlier?._settings);
    private FileStream? _input;

    public string Format => format;

    /// <summary>The file's name in error messages.</summary>
    public string What => path == "-" ? "standard input" : $"'{path}'";

    /// <summary>
    /// The file's keys under their full names, in the file's order. An ndjson file is read again by each enumeration.
    /// </summary>
    public IEnumerable<ImportChange> Puts { get; private set; } = [];

    /// <summary>The number of <see cref="Puts"/>.</summary>
    public long Count { get; private set; }

    /// <summary>The lowest and the highest key of <see cref="Puts"/>; empty if there is none.</summary>
    public ByteSequence[] Bounds { get; private set; } = [];

    /// <summary>True if each key of <see cref="Puts"/> is higher than the one before it, as in an export.</summary>
    public bool IsSorted { get; private set; } = true;

    /// <summary>Checks the file from beginning to end, and sets <see cref="Puts"/>.</summary>
    /// <param name="folder">The value of <c>--prefix</c> with a final separator; empty without that option.</param>
    /// <exception cref="UsageException">The file is malformed, or does not go with the prefix.</exception>
    public async Task ReadAsync(byte[] folder, CancellationToken cancellationToken)
    {
        IEnumerable<ImportChange> puts = await ParseAsync(cancellationToken);
        long keysInFolder = 0;
        int longestKeyBytes = 0;
        ByteSequence keyOutsideFolder = default;
        ProgressTimer progress = new();
        foreach ((ByteSequence key, _) in puts)
        {
            Include(key);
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
                session.Note($"checked {TextFormat.Count(Count, "key")} so far");
            }
        }

        // An ndjson or Consul export has full keys. Importing it to the same prefix must not add the prefix a second
        // time.
        if (!FileFormat.HasSettings(format) && keysInFolder > 0)
        {
            if (keysInFolder != Count)
            {
                throw new UsageException(
                    $"some keys of {What} begin with --prefix, but '{TerminalEscaper.Line(keyOutsideFolder.Span)}' does not. "
                        + "Leave out --prefix, or export only the keys that you want"
                );
            }

            Puts = puts;
            return;
        }

        if (folder.Length + longestKeyBytes > Kv.HardLimits.MaxKeyBytes)
        {
            throw new UsageException(
                $"with --prefix, a key of {What} is longer than {Kv.HardLimits.MaxKeyBytes >> 10} KiB"
            );
        }

        Puts = puts.Select(put => put with { Key = InFolder(put.Key) });
        Bounds = Array.ConvertAll(Bounds, InFolder);
        if (!FileFormat.HasSettings(format) && keyOutsideFolder.Span.Contains((byte)'/'))
        {
            session.Note(
                $"--prefix goes in front of whole keys such as '{TerminalEscaper.Line(keyOutsideFolder.Span)}'. To replace a prefix, use kvctl copy"
            );
        }

        ByteSequence InFolder(ByteSequence key) => (byte[])[.. folder, .. key.Span];
    }

    public void Dispose() => _input?.Dispose();

    private void Include(ByteSequence key)
    {
        Count++;
        if (Bounds is not [var low, var high])
        {
            Bounds = [key, key];
        }
        else if (key > high)
        {
            Bounds[1] = key;
        }
        else
        {
            IsSorted = false;
            Bounds[0] = key < low ? key : low;
        }
    }

    private async Task<IEnumerable<ImportChange>> ParseAsync(CancellationToken cancellationToken)
    {
        if (format == FileFormat.Dir)
        {
            new DirectoryFormat(path, _settings, session.Note).Read(path, section: "");
            return _settings.Items;
        }

        long maxBytes = FileFormat.MaxBytesOf(format);
        _input = await SeekableInput.OpenAsync(
            path,
            session.Io.Input,
            () => TemporaryFile.Create(),
            cancellationToken,
            maxBytes,
            // ndjson has no limit, so a pipe that delivers something else must be refused before its end.
            check: format == FileFormat.Ndjson
                ? pipe => _ = NdjsonFormat.Read(pipe, What, cancellationToken).Count()
                : null
        );
        if (_input.Length > maxBytes)
        {
            throw new UsageException($"{What} is larger than {maxBytes >> 20} MiB; split it, or convert it to ndjson");
        }

        switch (format)
        {
            case FileFormat.Ndjson:
                return NdjsonFormat.Read(_input, What, cancellationToken);
            case FileFormat.Consul:
                return ConsulFormat.Read(new(_input, What), session.Note);
            case FileFormat.Json:
                NestedJsonReader.Read(new(_input, What), _settings);
                break;
            case FileFormat.Yaml:
                new YamlReader(new(_input, What), _settings).Read();
                break;
            default:
                EnvFormat.Read(new(_input, What), _settings);
                break;
        }

        return _settings.Items;
    }
}
