using RaftStore.Kv;
using RaftStore.Kvctl.Terminal;
using RaftStore.Storage.Files;

namespace RaftStore.Kvctl.Migration;

/// <summary>
/// Reads a directory with one file for each key. Names that begin with a dot are left out, such as <c>.git</c>, and
/// <c>..data</c> in a volume of Kubernetes.
/// </summary>
internal sealed class DirectoryFormat(string root, SettingList settings, Action<string> warn)
{
    /// <summary>Adds the files of a directory at or below the root.</summary>
    /// <param name="section">The directory's key; empty for the root.</param>
    /// <exception cref="UsageException">A file cannot be read, or cannot be a setting.</exception>
    public void Read(string directory, string section)
    {
        string path = directory;
        try
        {
            foreach (string entry in Directory.EnumerateFileSystemEntries(directory).Order(StringComparer.Ordinal))
            {
                path = entry;
                string name = Path.GetFileName(path);
                if (name[0] != '.')
                {
                    Add(path, SettingList.KeyOf(section, name));
                }
                else if (!name.StartsWith("..") && !name.StartsWith(".git"))
                {
                    warn($"warning: skipping '{path}', because its name begins with a dot");
                }
            }
        }
        catch (Exception e) when (e is InvalidDataException or IOException or UnauthorizedAccessException)
        {
            throw new UsageException(
                $"'{path}' {(e is InvalidDataException ? e.Message : $"cannot be read: {e.Message}")}"
            );
        }
    }

    /// <summary>An editor ends a one-line file with a line break, which is no part of the value.</summary>
    private static byte[] ValueOf(byte[] file)
    {
        ReadOnlySpan<byte> line = SourceText.ToUtf8(file).Span;
        if (line is [.. var start, (byte)'\n'])
        {
            line = start.TrimEnd((byte)'\r');
        }

        return DiffPrinter.IsText(line) && !line.Contains((byte)'\n') && line.IndexOf("\uFFFD"u8) < 0
            ? line.ToArray()
            : file;
    }

    private void Add(string path, string key)
    {
        // Otherwise a link in a pull request could show any of the pipeline's files in the preview.
        if (OperatingSystem.IsLinux() ? !RealPath.IsInside(path, root) : new FileInfo(path).LinkTarget is not null)
        {
            throw new InvalidDataException("is a link that may leave the directory; copy the file instead");
        }

        if (Directory.Exists(path))
        {
            Read(path, key);
            return;
        }

        using FileStream file = Inode.At(path) is { IsRegular: false }
            ? throw new InvalidDataException("is no regular file")
            : File.OpenRead(path);
        byte[] bytes = new byte[Math.Min(file.Length, HardLimits.MaxValueBytes + 1)];
        file.ReadExactly(bytes);
        settings.Add(key, bytes.Length > HardLimits.MaxValueBytes ? bytes : ValueOf(bytes));
    }
}
