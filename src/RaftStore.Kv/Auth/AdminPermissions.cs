namespace RaftStore.Kv.Auth;

/// <summary>Permissions to administer the cluster, as opposed to reading and writing keys.</summary>
[Flags]
public enum AdminPermissions : byte
{
    /// <summary>No administration.</summary>
    None = 0,

    /// <summary>Change members, and transfer leadership.</summary>
    Members = 1 << 0,

    /// <summary>Read and change the cluster's settings, and compact the history.</summary>
    Settings = 1 << 1,

    /// <summary>
    /// Read and change users, roles and tokens. This permission implies all others, because the caller can grant itself
    /// any of them.
    /// </summary>
    Auth = 1 << 2,

    /// <summary>Download all data.</summary>
    Snapshot = 1 << 3,

    /// <summary>Read the metrics.</summary>
    Metrics = 1 << 4,

    /// <summary>Inject faults.</summary>
    Faults = 1 << 5,

    /// <summary>All administrative permissions.</summary>
    All = Members | Settings | Auth | Snapshot | Metrics | Faults,
}
