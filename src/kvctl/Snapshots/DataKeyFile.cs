using RaftStore.Kvctl.Terminal;
using RaftStore.Storage.Encryption;

namespace RaftStore.Kvctl.Snapshots;

/// <summary>The value of <c>--data-key-file</c>, and its keys.</summary>
/// <param name="Path">Null if the option is absent.</param>
internal sealed record DataKeyFile(string? Path, DataKeys Keys)
{
    public const string Option = "--data-key-file";

    /// <exception cref="UsageException">The file cannot be used.</exception>
    public static DataKeyFile Load(string? path)
    {
        try
        {
            return new DataKeyFile(path, DataKeys.Load(path));
        }
        catch (KeyFileException failure)
        {
            throw new UsageException($"{Option}: {failure.Message}");
        }
    }

    /// <summary>
    /// Creates a file for a copy of a snapshot. Who encrypts the data does not want that plaintext on a disk, so it
    /// then stays in memory.
    /// </summary>
    /// <inheritdoc cref="TemporaryFile.Create"/>
    public FileStream CreateTemporary(string? destination) =>
        Path is null ? TemporaryFile.Create(destination) : TemporaryFile.CreateInMemory();
}
