namespace RaftStore.Backup;

/// <summary>The kinds of <see cref="BackupException"/>.</summary>
public enum BackupError
{
    /// <summary>The target, the endpoint or the key file is not valid.</summary>
    InvalidArgument,

    /// <summary>The target does not hold the requested backup, revision or time.</summary>
    NotFound,

    /// <summary>A file is damaged, or was written with another key.</summary>
    Unreadable,

    /// <summary>The files do not prove which state the store had at the requested point.</summary>
    InDoubt,

    /// <summary>The target is down, full or refuses access. A retry may help.</summary>
    Unavailable,
}

/// <summary>
/// A backup cannot be written, read or restored. The exception's message is written for operators, and does not end
/// with a period.
/// </summary>
public sealed class BackupException(BackupError error, string message, Exception? inner = null)
    : Exception(message, inner)
{
    /// <summary>The kind of failure.</summary>
    public BackupError Error => error;
}
