namespace RaftStore.Storage.Files;

/// <summary>
/// A destination for lines of text that other programs may rename, truncate or read at any time: a file, a pipe or a
/// standard stream. Nothing is synced. Not thread-safe.
/// </summary>
public interface IAppendFile : IDisposable
{
    /// <summary>False if the path may lead somewhere else by now. The caller should then open it again.</summary>
    bool IsAtPath { get; }

    /// <summary>The length of a regular file; 0 for anything else, and for a standard stream.</summary>
    long LengthBytes { get; }

    /// <summary>
    /// Opens a path, or standard output for <c>-</c>. A missing file is created, and only its owner may read it.
    /// </summary>
    /// <exception cref="IOException">The path cannot be opened, or it is a pipe without a reader.</exception>
    /// <exception cref="UnauthorizedAccessException">A permission is missing.</exception>
    static IAppendFile Open(string path) =>
        OperatingSystem.IsLinux() ? new PosixAppendFile(path) : new PortableAppendFile(path);

    /// <summary>Writes at the current end. Blocks while a pipe is full.</summary>
    /// <exception cref="IOException">The write failed. A regular file then keeps no part of the lines.</exception>
    void Append(ReadOnlySpan<byte> lines);

    /// <summary>Looks for reasons why the next write would fail, without writing anything.</summary>
    /// <exception cref="IOException">The disk is full, or the pipe has no reader.</exception>
    void Check();
}
