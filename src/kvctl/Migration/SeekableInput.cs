using RaftStore.Kvctl.Terminal;

namespace RaftStore.Kvctl.Migration;

/// <summary>Opens a file or standard input so that it can be read twice. An import checks all of its input before the first write.</summary>
internal static class SeekableInput
{
    /// <summary>Input up to this size stays in memory, so that a small import also works in a container without a writable directory.</summary>
    private const int MaxMemoryBytes = 16 << 20;

    /// <param name="path">The file, or <c>-</c> for standard input.</param>
    /// <exception cref="UsageException">The file cannot be read, or cannot be copied.</exception>
    public static async Task<Stream> OpenAsync(string path, Stream standardInput, CancellationToken cancellationToken)
    {
        Stream input = path == "-" ? standardInput : Open(path);
        if (input.CanSeek)
        {
            return input;
        }

        await using (input)
        {
            return await CopyAsync(input, MaxMemoryBytes, cancellationToken);
        }
    }

    /// <summary>Copies a pipe to memory, or to a temporary file if it has more than <paramref name="maxMemoryBytes"/>.</summary>
    /// <exception cref="UsageException">The copy failed.</exception>
    public static async Task<Stream> CopyAsync(Stream input, int maxMemoryBytes, CancellationToken cancellationToken)
    {
        Stream copy = new MemoryStream();
        byte[] buffer = new byte[64 << 10];
        try
        {
            for (int count; (count = await input.ReadAsync(buffer, cancellationToken)) > 0;)
            {
                if (copy is MemoryStream memory && memory.Length + count > maxMemoryBytes)
                {
                    copy = CreateTemporaryFile();
                    memory.WriteTo(copy);
                }

                await copy.WriteAsync(buffer.AsMemory(0, count), cancellationToken);
            }

            copy.Position = 0;
            return copy;
        }
        catch (Exception e) when (e is IOException or UnauthorizedAccessException)
        {
            await copy.DisposeAsync();
            throw new UsageException($"the input cannot be copied to {Path.GetTempPath()} to be checked: {e.Message.TrimEnd('.')}. Give a FILE, or set TMPDIR");
        }
    }

    /// <summary>The values may be secrets. So only the owner can open the file, and it has no name that could outlive the process.</summary>
    private static FileStream CreateTemporaryFile()
    {
        string path = Path.GetTempFileName();
        FileStream file = new(path, FileMode.Open, FileAccess.ReadWrite, FileShare.Delete, bufferSize: 0);
        File.Delete(path);
        return file;
    }

    private static FileStream Open(string path)
    {
        try
        {
            return File.OpenRead(path);
        }
        catch (Exception e) when (e is IOException or UnauthorizedAccessException or ArgumentException)
        {
            throw new UsageException($"FILE '{path}' cannot be read: {FileErrors.Of(path, e)}");
        }
    }
}
