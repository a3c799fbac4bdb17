namespace RaftStore.Cluster.Settings;

/// <summary>Where and how to write the audit log.</summary>
/// <param name="Path">Its file.</param>
/// <param name="MaxFileBytes">How long that may get before it is renamed.</param>
/// <param name="RefusesWhenFull">True to refuse requests while nothing can be written; false to go on without a trace of them.</param>
public sealed record AuditSettings(string Path, long MaxFileBytes, bool RefusesWhenFull)
{
    /// <summary>Reads them; null for no log.</summary>
    /// <exception cref="SettingsException">They do not fit together.</exception>
    internal static AuditSettings? Read(SettingsReader reader)
    {
        bool refuses = reader.Text("audit-log-full") switch
        {
            null or "drop" => false,
            "refuse" => true,
            _ => throw reader.Refuse("audit-log-full", "must be drop or refuse."),
        };
        long bytes = reader.SizeBytes("audit-log-size", 100 << 20, 64 << 10, 1L << 40);
        return reader.Text("audit-log") is { } path ? new AuditSettings(System.IO.Path.GetFullPath(path), bytes, refuses)
            : reader.Has("audit-log-full") || reader.Has("audit-log-size")
                ? throw new SettingsException("--audit-log is missing: say where to write it.") : null;
    }
}
