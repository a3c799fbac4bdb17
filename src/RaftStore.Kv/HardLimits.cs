namespace RaftStore.Kv;

/// <summary>
/// The fixed size limits of commands and results. The cluster's settings (<see cref="KvLimits"/>) can lower these
/// limits, but not raise them.
/// </summary>
public static class HardLimits
{
    /// <summary>The longest key, in bytes.</summary>
    public const int MaxKeyBytes = 64 << 10;

    /// <summary>The largest value that the cluster settings can allow, in bytes.</summary>
    public const int MaxValueBytes = 16 << 20;

    /// <summary>
    /// Maximum encoded bytes of the items in one result. The limit is large enough for one item of the maximum size. A
    /// result with this many bytes of items can still be forwarded in one peer frame, even with
    /// the headers of <see cref="FreeResultHeaders"/> operations.
    /// </summary>
    public const int MaxResultBytes = MaxValueBytes + (16 << 10);

    /// <summary>So many operations' headers do not count towards <see cref="MaxResultBytes"/>.</summary>
    internal const int FreeResultHeaders = 512;
}
