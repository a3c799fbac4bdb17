using RaftStore.Client;
using RaftStore.Kvctl.Sessions;
using RaftStore.Kvctl.Terminal;

namespace RaftStore.Kvctl.Migration;

/// <summary>One input of <c>kvctl import</c>.</summary>
/// <param name="path">The file or directory, or <c>-</c> for standard input.</param>
/// <param name="format">One of the constants of <see cref="FileFormat"/>.</param>
internal sealed class ImportFile(Session session, string path, string format) : IDisposable
{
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
        foreach (ByteSequence key in puts.Select(put => put.Key))
        {
            Count++;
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

        Puts = puts.Select(put => put with { Key = (byte[])[.. folder, .. put.Key.Span] });
        if (!FileFormat.HasSettings(format) && keyOutsideFolder.Span.Contains((byte)'/'))
        {
            session.Note(
                $"--prefix goes in front of whole keys such as '{TerminalEscaper.Line(keyOutsideFolder.Span)}'. To replace a prefix, use kvctl copy"
            );
        }
    }

    public void Dispose() => _input?.Dispose();

    private async Task<IEnumerable<ImportChange>> ParseAsync(CancellationToken cancellationToken)
    {
        SettingList settings = new();
        if (format == FileFormat.Dir)
        {
            new DirectoryFormat(path, settings, session.Note).Read(path, section: "");
            return settings.Items;
        }

        long maxBytes = FileFormat.MaxBytesOf(format);
        _input = await SeekableInput.OpenAsync(
            path,
            session.Io.Input,
            () => TemporaryFile.Create(),
            cancellationToken,
            maxBytes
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
                NestedJsonReader.Read(new(_input, What), settings);
                break;
            case FileFormat.Yaml:
                new YamlReader(new(_input, What), settings).Read();
                break;
            default:
                EnvFormat.Read(new(_input, What), settings);
                break;
        }

        return settings.Items;
    }
}
