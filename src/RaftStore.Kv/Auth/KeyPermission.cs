namespace RaftStore.Kv.Auth;

/// <summary>What somebody may do with keys.</summary>
[Flags]
public enum KeyAccess : byte
{
    /// <summary>Nothing.</summary>
    None = 0,

    /// <summary>Read them.</summary>
    Read = 1 << 0,

    /// <summary>Write and delete them.</summary>
    Write = 1 << 1,
}

/// <summary>A right to keys.</summary>
/// <param name="Keys">Which keys.</param>
/// <param name="Access">What is allowed.</param>
public readonly record struct KeyPermission(KeyRange Keys, KeyAccess Access);
