using RaftStore.Kv;

namespace RaftStore.Server.Service;

/// <summary>What a caller must be allowed to do. Every route names it.</summary>
[Flags]
internal enum Right
{
    /// <summary>Nothing: everybody may.</summary>
    None = 0,

    /// <inheritdoc cref="AdminRights.Members"/>
    Members = AdminRights.Members,

    /// <inheritdoc cref="AdminRights.Settings"/>
    Settings = AdminRights.Settings,

    /// <inheritdoc cref="AdminRights.Auth"/>
    Auth = AdminRights.Auth,

    /// <inheritdoc cref="AdminRights.Snapshot"/>
    Snapshot = AdminRights.Snapshot,

    /// <inheritdoc cref="AdminRights.Metrics"/>
    Metrics = AdminRights.Metrics,

    /// <inheritdoc cref="AdminRights.Faults"/>
    Faults = AdminRights.Faults,

    /// <summary>Show who they are.</summary>
    Known = 1 << 6,

    /// <summary>Read or write the requested keys. That is checked where they are read and written; before that, the caller must show who they are.</summary>
    Keys = 1 << 7,

    /// <summary>Added to an admin permission: users may also make this call about their own account. The handler checks which case it is.</summary>
    OrSelf = 1 << 8,
}
