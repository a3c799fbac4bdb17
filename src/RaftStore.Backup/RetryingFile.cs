using Amazon.S3;

namespace RaftStore.Backup;

/// <summary>Reads a file in a backup target, and retries once to tell a damaged file from a failing target.</summary>
/// <remarks>
/// A disk or a server with checksums does not return wrong bytes, but fails the read: MinIO 2025-01-20 ends the
/// response early. So a read that fails twice, while the target responds to other requests, throws
/// <see cref="BackupError.Unreadable"/>. A timeout or a missing permission says nothing about the file.
/// </remarks>
internal sealed class RetryingFile : IReadableFile
{
    private readonly BackupTarget _target;
    private readonly string _path;
    private readonly IReadableFile _file;

    /// <exception cref="BackupException">
    /// The file does not exist or cannot be read, or the target has failed.
    /// </exception>
    public RetryingFile(BackupTarget target, string path)
    {
        _target = target;
        _path = path;
        for (int attempt = 1; _file is null; attempt++)
        {
            try
            {
                _file = target.Open(path);
            }
            catch (Exception failure) when (MayBeDamage(failure))
            {
                ThrowUnlessRetryable(failure, attempt);
            }
        }
    }

    public long LengthBytes => _file.LengthBytes;

    public int Read(long offsetBytes, Span<byte> target)
    {
        for (int attempt = 1; ; attempt++)
        {
            try
            {
                return _file.Read(offsetBytes, target);
            }
            catch (Exception failure) when (MayBeDamage(failure))
            {
                ThrowUnlessRetryable(failure, attempt);
            }
        }
    }

    public void Dispose() => _file.Dispose();

    private static bool MayBeDamage(Exception failure) =>
        failure
            is StorageIoException { IsAccessDenied: false }
                or IOException
                or BackupException
                {
                    Error: BackupError.Unavailable,
                    InnerException: not (OperationCanceledException or AmazonS3Exception { ErrorCode: "AccessDenied" })
                };

    /// <summary>Throws if the whole target is failing, or if this was the second attempt.</summary>
    private void ThrowUnlessRetryable(Exception failure, int attempt)
    {
        try
        {
            // If the target as a whole is failing, this throws the same kind of error.
            _target.Open(_path + ".absent").Dispose();
        }
        catch (BackupException expected) when (expected.Error == BackupError.NotFound)
        {
            // The target responds.
        }

        if (attempt > 1)
        {
            throw new BackupException(
                BackupError.Unreadable,
                $"{_path} cannot be read: {failure.Message.TrimEnd('.')}",
                failure
            );
        }
    }
}
