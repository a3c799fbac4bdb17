namespace RaftStore.Contracts;

/// <summary>
/// The response to <c>GET /v1/backups</c>: the automatic backups that one node finds in its backup target.
/// </summary>
/// <param name="Target">
/// The node's <c>--backup-to</c>; absent if backups are off. If backups are off, the response has only the field
/// <c>backups</c>.
/// </param>
/// <param name="IntervalMs">The time between two full backups.</param>
/// <param name="LastSuccess">When the newest verified backup was taken, in UTC; absent if there is none.</param>
/// <param name="LastError">The latest backup error; absent if backups are succeeding.</param>
/// <param name="ArchivedRevision">The newest revision that can be restored; absent if there is none.</param>
public sealed record BackupStatus(
    string? Target = null,
    long? IntervalMs = null,
    DateTime? LastSuccess = null,
    string? LastError = null,
    long? ArchivedRevision = null
)
{
    /// <summary>The verified full backups, newest first.</summary>
    public IReadOnlyList<BackupInfo> Backups { get; init; } = [];
}

/// <summary>A full backup.</summary>
/// <param name="Name">The file's name.</param>
/// <param name="Time">When the backup was taken, in UTC.</param>
/// <param name="Revision">The store's revision in the backup.</param>
/// <param name="Bytes">The file's length.</param>
public sealed record BackupInfo(string Name, DateTime Time, long Revision, long Bytes);
