using RaftStore.Storage.Files;

namespace RaftStore.Kvctl.Terminal;

/// <summary>Reads a value or a transaction from a file or from standard input, byte for byte.</summary>
internal static class InputFile
{
    /// <summary>The largest value size that a server can be configured to accept.</summary>
    private const int MaxBytes = 16 * 1024 * 1024;

    /// <summary>Reads a whole file, or standard input for <c>-</c>.</summary>
    /// <param name="what">The name for the file's content in error messages, such as <c>the value</c>.</param>
    /// <param name="option">The option or argument that names the file.</param>
    /// <exception cref="UsageException">The file cannot be read, or is too long.</exception>
    public static async Task<byte[]> ReadAsync(
        string what,
        string option,
        string path,
        Stream standardInput,
        CancellationToken cancellationToken
    )
    {
        if (StandardStreams.IsInput(path))
        {
            return await ReadAsync(what, standardInput, cancellationToken);
        }

        try
        {
            await using FileStream file = new(path, FileMode.Open, FileAccess.Read, FileShare.ReadWrite);
            return await ReadAsync(what, file, cancellationToken);
        }
        catch (Exception e) when (e is IOException or UnauthorizedAccessException or ArgumentException)
        {
            throw new UsageException($"{option} '{path}' cannot be read: {FileErrors.Of(path, e)}");
        }
    }

    /// <summary>Reads to the end of a stream.</summary>
    /// <exception cref="UsageException">The input is too long.</exception>
    public static async Task<byte[]> ReadAsync(string what, Stream input, CancellationToken cancellationToken)
    {
        var bytes = new MemoryStream();
        byte[] buffer = new byte[64 * 1024];
        int count;
        while ((count = await input.ReadAsync(buffer, cancellationToken)) > 0)
        {
            bytes.Write(buffer, 0, count);
            if (bytes.Length > MaxBytes)
            {
                throw new UsageException($"{what} is larger than 16 MiB; no server takes that");
            }
        }

        return bytes.ToArray();
    }
}
