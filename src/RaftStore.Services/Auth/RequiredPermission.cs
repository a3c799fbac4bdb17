namespace RaftStore.Services.Auth;

/// <summary>The permission that a caller needs. Every endpoint declares its required permission.</summary>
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

    /// <summary>The caller must be authenticated, but needs no specific permission.</summary>
    Authenticated = 1 << 6,

    /// <summary>
    /// The caller must be authenticated, and be allowed to read or write the requested keys. The permission for each
    /// key is checked later, when the key is accessed.
    /// </summary>
    Keys = 1 << 7,

    /// <summary>
    /// Add this flag to an admin permission to let users act on their own account without that permission. The handler
    /// must check that the account belongs to the caller.
    /// </summary>
    OrSelf = 1 << 8,
}
