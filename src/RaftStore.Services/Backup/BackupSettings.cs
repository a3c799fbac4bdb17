using RaftStore.Backup;

namespace RaftStore.Services.Backup;

/// <summary>Settings whose types the project of <see cref="ServerSettings"/> cannot refer to.</summary>
internal static class BackupSettings
{
    extension(ServerSettings settings)
    {
        /// <summary>The four <c>--backup-keep</c> flags.</summary>
        public RetentionPolicy BackupRetention => new(settings.BackupsKept, settings.HourlyBackupsKept, settings.DailyBackupsKept, settings.WeeklyBackupsKept);
    }
}
