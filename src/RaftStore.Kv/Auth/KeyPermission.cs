namespace RaftStore.Kv.Auth;

/// <summary>The key operations that a permission grants.</summary>
[Flags]
public enum KeyAccess : byte
{
    /// <summary>No access.</summary>
    None = 0,

    /// <summary>Get, list and watch.</summary>
    Read = 1 << 0,

    /// <summary>Put and delete.</summary>
    Write = 1 << 1,
}

/// <summary>A permission for a range of keys.</summary>
/// <param name="Keys">The range.</param>
/// <param name="Access">The allowed operations.</param>
public readonly record struct KeyPermission(KvRange Keys, KeyAccess Access);
