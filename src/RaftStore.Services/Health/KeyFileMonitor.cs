using RaftStore.Backup;
using RaftStore.Contracts;
using RaftStore.Services.Backup;
using RaftStore.Storage.Encryption;
using RaftStore.Storage.Files;

namespace RaftStore.Services.Health;

/// <summary>
/// Compares the key files with the keys that the disk and the backups need (ADR 57). A node uses the keys that it read
/// at its start, so without this a lost key would show only when its last copy is gone. Thread-safe.
/// </summary>
/// <param name="backups">Null without <c>--backup-to</c>.</param>
internal sealed partial class KeyFileMonitor(
    LocalNode node,
    ServerSettings settings,
    ILogger<KeyFileMonitor> log,
    BackupScheduler? backups = null
)
{
    /// <summary>The pause between two checks, in milliseconds. A check reads the header of every data file.</summary>
    private const int IntervalMs = 5000;

    private readonly Lock _gate = new();
    private Task<DataKeyStatus?>? _check; // under _gate
    private volatile string? _fault;

    /// <summary>The old keys that were last found on the disk. Only the running check uses this.</summary>
    private DataKeyId[]? _oldKeys;

    /// <summary>Which keys the files lacked at the last check; null if none. Never waits.</summary>
    public string? Fault => _fault;

    /// <summary>Checks regularly until cancelled. The data directory must be open.</summary>
    public async Task RunAsync(CancellationToken stoppingToken)
    {
        while (true)
        {
            await JoinCheck().WaitAsync(stoppingToken);
            await node.DelayAsync(IntervalMs, stoppingToken);
        }
    }

    /// <summary>Checks now, because an operator decides by the result whether to delete a key.</summary>
    /// <param name="timeout">A node must report its status even if its disk hangs.</param>
    /// <returns>Null without <c>--data-key-file</c>.</returns>
    public async Task<DataKeyStatus?> CheckAsync(TimeSpan timeout)
    {
        Task<DataKeyStatus?> check = JoinCheck();
        Task waiting = check.WaitAsync(timeout, node.Time);
        await waiting.ConfigureAwait(
            ConfigureAwaitOptions.ContinueOnCapturedContext | ConfigureAwaitOptions.SuppressThrowing
        );
        if (check.IsCompletedSuccessfully)
        {
            return await check;
        }

        return settings.DataKeyFile is null ? null : new DataKeyStatus(node.DataDirectory.Keys.Current.ToString());
    }

    [LoggerMessage(1180, LogLevel.Warning, "{Fault}. Do not stop this node, because it may hold the only copy")]
    private static partial void LogLacking(ILogger logger, string fault);

    [LoggerMessage(1181, LogLevel.Information, "The key files have all needed keys again")]
    private static partial void LogComplete(ILogger logger);

    /// <summary>Starts a check on another thread, unless one is running.</summary>
    private Task<DataKeyStatus?> JoinCheck()
    {
        lock (_gate)
        {
            if (_check is null or { IsCompleted: true })
            {
                _check = Offload.RunBlockingAsync(Check);
            }

            return _check;
        }
    }

    private DataKeyStatus? Check()
    {
        List<string> faults = [];
        DataKeyStatus? status = null;
        if (settings.DataKeyFile is { } dataKeyFile)
        {
            status = CheckDataKeys(dataKeyFile, faults);
        }

        if (settings.BackupKeyFile is { } backupKeyFile && backups is not null)
        {
            string[] missing = [.. backups.NeededKeys.Except(ReadBackupKeys(backupKeyFile, faults))];
            if (missing.Length > 0)
            {
                faults.Add($"--backup-key-file lacks the key {string.Join(", ", missing)}, which the backups need");
            }
        }

        Report(faults.Count == 0 ? null : string.Join(". ", faults));
        return status;
    }

    private DataKeyStatus CheckDataKeys(string path, List<string> faults)
    {
        DataKeyId current = node.DataDirectory.Keys.Current;
        DataKeyId[]? old = FindOldKeys();
        _oldKeys = old ?? _oldKeys;
        DataKeys inFile = ReadDataKeys(path, faults);
        string[] missing =
        [
            .. (_oldKeys ?? [])
                .Prepend(current)
                .Where(key => key != DataKeyId.Unknown && !inFile.CanRead(key))
                .Select(key => key.ToString()),
        ];
        if (missing.Length > 0)
        {
            faults.Add($"--data-key-file lacks the key {string.Join(", ", missing)}, which the disk needs");
        }

        bool hasNext = inFile.Current != current && inFile.Current != DataKeyId.None;
        return new DataKeyStatus(current.ToString(), old?.Select(key => key.ToString()).ToArray())
        {
            Missing = missing.Length > 0 ? missing : null,
            Next = hasNext ? inFile.Current.ToString() : null,
            BackupsNeedOld = BackupsMayNeedOldLine(path) ? true : null,
        };
    }

    /// <summary>Both flags may name one file, whose old lines must then stay as long as the old backups.</summary>
    private bool BackupsMayNeedOldLine(string path)
    {
        if (backups is null || settings.BackupKeyFile is null)
        {
            return false;
        }

        // After a restore, the target also holds the backups of the earlier cluster, which this node does not list.
        bool hasAncestor = node.DataDirectory.Identity?.Lineage.Ancestors.Length > 0;
        IEnumerable<string> needed = hasAncestor
            ? ReadBackupKeys(settings.BackupKeyFile, faults: [])
            : backups.NeededKeys;
        return ReadBackupKeys(path, faults: []).Skip(1).Intersect(needed).Any();
    }

    /// <returns>Null if the disk has failed, which other health checks report.</returns>
    private DataKeyId[]? FindOldKeys()
    {
        try
        {
            return node.DataDirectory.FindOldKeys(previous: _oldKeys);
        }
        catch (StorageException)
        {
            return null;
        }
    }

    /// <summary>Reads the file as the next start would. An unusable file is a fault, and has no keys.</summary>
    private DataKeys ReadDataKeys(string path, List<string> faults)
    {
        try
        {
            return DataKeys.Load(path, settings.DataPath);
        }
        catch (KeyFileException failure)
        {
            faults.Add($"--data-key-file: {failure.Message.TrimEnd('.')}");
            return DataKeys.None;
        }
    }

    /// <inheritdoc cref="ReadDataKeys"/>
    private static IEnumerable<string> ReadBackupKeys(string path, List<string> faults)
    {
        try
        {
            return BackupKeys.Load(path).Ids;
        }
        catch (BackupException failure)
        {
            faults.Add($"--backup-key-file: {failure.Message.TrimEnd('.')}");
            return [];
        }
    }

    private void Report(string? fault)
    {
        if (fault == _fault)
        {
            return;
        }

        _fault = fault;
        if (fault is null)
        {
            LogComplete(log);
        }
        else
        {
            LogLacking(log, fault);
        }
    }
}
