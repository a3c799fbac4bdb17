using RaftStore.Contracts;
using RaftStore.Storage.Files;

namespace RaftStore.Kvctl.Terminal;

/// <summary>
/// Opens a file, a pipe or standard input so that it can be read twice. An import or a restore checks all of its input
/// before it writes.
/// </summary>
internal static class SeekableInput
{
    /// <summary>Opens a file, or copies a stream to a <see cref="TemporaryFile"/>.</summary>
    /// <param name="path">The file, or <c>-</c> for standard input.</param>
    /// <param name="createTemporary">Creates the file for a copy.</param>
    /// <param name="maxBytes">A copy ends as soon as it is longer than this.</param>
    /// <param name="check">Reads a pipe while it is copied, and throws if its content is wrong.</param>
    /// <exception cref="UsageException">The file cannot be read, or cannot be copied.</exception>
    public static async Task<FileStream> OpenAsync(
        string path,
        Stream standardInput,
        Func<FileStream> createTemporary,
        CancellationToken cancellationToken,
        long maxBytes = long.MaxValue,
        Action<Stream>? check = null
    )
    {
        if (StandardStreams.IsInput(path))
        {
            return await CopyAsync(standardInput, createTemporary, maxBytes, check, cancellationToken);
        }

        // Opening a pipe waits for its writer.
        FileStream file = await Task.Run(() => Open(path), cancellationToken).WaitAsync(cancellationToken);
        if (file.CanSeek)
        {
            return file;
        }

        await using (file)
        {
            return await CopyAsync(new InterruptibleInput(file), createTemporary, maxBytes, check, cancellationToken);
        }
    }

    private static async Task<FileStream> CopyAsync(
        Stream input,
        Func<FileStream> createTemporary,
        long maxBytes,
        Action<Stream>? check,
        CancellationToken cancellationToken
    )
    {
        FileStream? unfinished = null;
        try
        {
            FileStream copy = createTemporary();
            unfinished = copy;
            if (check is not null)
            {
                await Task.Run(() => check(new TeeStream(input, copy)), cancellationToken).WaitAsync(cancellationToken);
            }

            byte[] buffer = new byte[64 << 10];
            while (copy.Position <= maxBytes && await input.ReadAsync(buffer, cancellationToken) is > 0 and var count)
            {
                copy.Write(buffer, 0, count);
            }

            copy.Position = 0;
            unfinished = null;
            return copy;
        }
        catch (IOException e)
        {
            throw new UsageException(
                $"the input cannot be copied to be checked: {e.Message.TrimEnd('.')}. Give a FILE, or set TMPDIR"
            );
        }
        finally
        {
            unfinished?.Dispose();
        }
    }

    private static FileStream Open(string path)
    {
        try
        {
            return new FileStream(path, FileMode.Open, FileAccess.Read, FileShare.ReadWrite);
        }
        catch (Exception e) when (e is IOException or UnauthorizedAccessException or ArgumentException)
        {
            throw new UsageException($"FILE '{path}' cannot be read: {FileErrors.Of(path, e)}");
        }
    }

    /// <summary>Copies all that is read.</summary>
    private sealed class TeeStream(Stream input, Stream copy) : SequentialStream(FileAccess.Read)
    {
        public override int Read(Span<byte> buffer)
        {
            int count = input.Read(buffer);
            copy.Write(buffer[..count]);
            return count;
        }
    }
}
