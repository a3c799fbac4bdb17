namespace RaftStore.Storage.Files;

/// <summary>A storage failure. The message names the file and the offset, and says what to do.</summary>
public abstract class StorageException : Exception
{
    /// <summary>Creates the exception for a file and an offset.</summary>
    /// <param name="offsetBytes">
    /// The offset of the error, or -1 if the error applies to the whole file or directory.
    /// </param>
    protected StorageException(string path, long offsetBytes, string message, Exception? inner = null)
        : base(message, inner)
    {
        Path = path;
        OffsetBytes = offsetBytes;
    }

    /// <summary>The file or directory.</summary>
    public string Path { get; }

    /// <summary>The offset in bytes; -1 if the error applies to the whole file or directory.</summary>
    public long OffsetBytes { get; }
}

/// <summary>
/// A file system operation failed. If the operation was a log write or a sync, the node stops (exit code 4).
/// </summary>
public sealed class StorageIoException : StorageException
{
    /// <summary>Creates the exception for a failed operation and its errno.</summary>
    public StorageIoException(
        string operation,
        string path,
        long offsetBytes,
        int errno,
        string reason,
        Exception? inner = null
    )
        : base(
            path,
            offsetBytes,
            offsetBytes < 0
                ? $"{operation} of {path} failed: {reason} (errno {errno})"
                : $"{operation} of {path} at offset {offsetBytes} failed: {reason} (errno {errno})",
            inner
        )
    {
        Operation = operation;
        Errno = errno;
    }

    /// <summary>The name of the system call.</summary>
    public string Operation { get; }

    /// <summary>The error number as Linux defines it, even on other systems; 0 if unknown.</summary>
    public int Errno { get; }

    /// <summary>True if the disk is full (ENOSPC or EDQUOT).</summary>
    public bool IsDiskFull => Errno is Files.Errno.NoSpace or Files.Errno.QuotaExceeded;

    /// <summary>True if the process lacks a permission (EACCES).</summary>
    public bool IsAccessDenied => Errno is Files.Errno.AccessDenied;
}

/// <summary>
/// The data directory cannot be used: it is damaged, belongs to another node or cluster, has a newer format, or is in
/// use (exit code 3). Nothing in the data directory was changed.
/// </summary>
public sealed class DataDirectoryException : StorageException
{
    /// <summary>Creates the exception from a file, an offset and a reason.</summary>
    public DataDirectoryException(string path, long offsetBytes, string reason)
        : base(path, offsetBytes, offsetBytes < 0 ? $"{path}: {reason}" : $"{path}, offset {offsetBytes}: {reason}")
    {
        Reason = reason;
        Finding = reason;
    }

    /// <summary>
    /// Creates the exception from a file, an offset, a description of the problem, and advice for the operator.
    /// </summary>
    public DataDirectoryException(string path, long offsetBytes, string finding, string advice)
        : this(path, offsetBytes, $"{finding}. {advice}")
    {
        Finding = finding;
    }

    /// <summary>
    /// True if data in the log or in a snapshot is corrupt or missing. False if the data may be intact, as in a newer
    /// format.
    /// </summary>
    public bool IsDamage { get; init; }

    /// <summary>
    /// True if the directory cannot be created, read or written, as before its volume is mounted. That may pass, so the
    /// exit code is 4.
    /// </summary>
    public bool IsInaccessible { get; init; }

    /// <summary>True if the file is encrypted with a key that was not given.</summary>
    public bool IsKeyMissing { get; init; }

    /// <summary>The message without the path and the offset.</summary>
    public string Reason { get; }

    /// <summary>
    /// A description of the problem, without the advice for the operator. Use this text for files outside a data
    /// directory, such as backups.
    /// </summary>
    public string Finding { get; }

    /// <summary>
    /// The file, the offset and the problem, without advice about startup. Use this text for errors on a running node.
    /// </summary>
    public string Diagnosis => OffsetBytes < 0 ? $"{Path}: {Finding}" : $"{Path}, offset {OffsetBytes}: {Finding}";
}

/// <summary>
/// Error numbers, as Linux defines them. Every <c>IFileSystem</c> implementation reports these numbers.
/// </summary>
internal static class Errno
{
    internal const int NotPermitted = 1;
    internal const int NoEntry = 2;
    internal const int Interrupted = 4;
    internal const int InputOutput = 5;
    internal const int WouldBlock = 11;
    internal const int AccessDenied = 13;
    internal const int AlreadyExists = 17;
    internal const int NotDirectory = 20;
    internal const int NoSpace = 28;
    internal const int ReadOnly = 30;
    internal const int NotEmpty = 39;
    internal const int TooManyLinks = 40;
    internal const int QuotaExceeded = 122;
}
