using RaftStore.Kv.Auth;

namespace RaftStore.Services.Auth;

/// <summary>What a caller must be allowed to do. Every route names it.</summary>
[Flags]
internal enum Right
{
    /// <summary>Nothing: everybody may.</summary>
    None = 0,

    /// <inheritdoc cref="AdminPermissions.Members"/>
    Members = AdminPermissions.Members,

    /// <inheritdoc cref="AdminPermissions.Settings"/>
    Settings = AdminPermissions.Settings,

    /// <inheritdoc cref="AdminPermissions.Auth"/>
    Auth = AdminPermissions.Auth,

    /// <inheritdoc cref="AdminPermissions.Snapshot"/>
    Snapshot = AdminPermissions.Snapshot,

    /// <inheritdoc cref="AdminPermissions.Metrics"/>
    Metrics = AdminPermissions.Metrics,

    /// <inheritdoc cref="AdminPermissions.Faults"/>
    Faults = AdminPermissions.Faults,

    /// <summary>Show who they are.</summary>
    Known = 1 << 6,

    /// <summary>Read or write the requested keys. That is checked where they are read and written; before that, the caller must show who they are.</summary>
    Keys = 1 << 7,

    /// <summary>Added to an admin permission: users may also make this call about their own account. The handler checks which case it is.</summary>
    OrSelf = 1 << 8,
}
