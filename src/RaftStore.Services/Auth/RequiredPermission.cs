namespace RaftStore.Services.Auth;

/// <summary>What a caller must be allowed to do. Every endpoint names one.</summary>
[Flags]
internal enum RequiredPermission
{
    /// <summary>Anybody may call.</summary>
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

    /// <summary>Any authenticated caller may call.</summary>
    Authenticated = 1 << 6,

    /// <summary>The caller must be authenticated, and be allowed to read or write the requested keys. The keys are checked where they are accessed.</summary>
    Keys = 1 << 7,

    /// <summary>Added to an admin permission: users may also make this call about their own account. The handler checks which case it is.</summary>
    OrSelf = 1 << 8,
}
