using RaftStore.Kvctl.Terminal;
using RaftStore.Storage.Files;

namespace RaftStore.Kvctl.Sessions;

/// <summary>
/// A file with a bearer token. A platform may renew it while a command runs, so the file is read for each use.
/// Thread-safe.
/// </summary>
internal sealed class TokenFile
{
    private readonly CommandIo _io;
    private volatile string _token;

    /// <param name="path">The file, or <c>-</c> for standard input.</param>
    /// <exception cref="UsageException">The file is empty, or cannot be read.</exception>
    public TokenFile(CommandIo io, string path)
    {
        _io = io;
        _token = Load(path);
        bool isStream =
            StandardStreams.IsInput(path) || FileSystems.IsSpecialFile(path) || Inode.At(path) is { IsPipe: true };
        RenewablePath = isStream ? null : path;
    }

    /// <summary>The path; null for standard input or a pipe, which can be read only once.</summary>
    public string? RenewablePath { get; }

    /// <summary>Returns the present token, or the last one while the file is being replaced.</summary>
    public string Read()
    {
        try
        {
            if (RenewablePath is not null)
            {
                _token = Load(RenewablePath);
            }
        }
        catch (UsageException)
        {
            // The last token may still be valid.
        }

        return _token;
    }

    private string Load(string path)
    {
        try
        {
            using StreamReader reader = StandardStreams.IsInput(path)
                ? new StreamReader(_io.Input, leaveOpen: true)
                : File.OpenText(path);
            return reader.ReadToEnd().Trim() is { Length: > 0 } token
                ? token
                : throw new UsageException($"--token-file: {path} is empty");
        }
        catch (Exception e) when (e is IOException or UnauthorizedAccessException)
        {
            throw new UsageException($"--token-file: {FileErrors.Of(path, e)}");
        }
    }
}
