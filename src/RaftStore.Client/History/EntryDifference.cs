namespace RaftStore.Client;

/// <summary>What to compare a moment with.</summary>
public sealed class DiffOptions
{
    /// <summary>The other moment, which may be the earlier one; null for now.</summary>
    public Moment? To { get; init; }

    /// <summary>Whether to leave out the values.</summary>
    public bool KeysOnly { get; init; }

    /// <summary>The most keys in one response, from 1 to <see cref="ListOptions.MaxPageSize"/>.</summary>
    public int PageSize { get; init; } = ListOptions.MaxPageSize;

    /// <summary>How recent the first page must be. Later pages compare the same revisions.</summary>
    public ReadConsistency Consistency { get; init; }
}

/// <summary>A key that differs between two moments. At least one of the entries is present.</summary>
public sealed class EntryDifference
{
    /// <summary>The key. <c>ToString()</c> gives its text.</summary>
    public required ByteSequence Key { get; init; }

    /// <summary>The entry at the moment <c>from</c>; null if the key did not exist.</summary>
    public StoreEntry? Before { get; init; }

    /// <summary>The entry at <see cref="DiffOptions.To"/>; null if the key did not exist.</summary>
    public StoreEntry? After { get; init; }
}
