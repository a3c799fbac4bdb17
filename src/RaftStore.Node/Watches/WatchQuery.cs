using RaftStore.Kv.Mvcc;

namespace RaftStore.Node.Watches;

/// <summary>What a watch reports. Watches with equal queries share their work.</summary>
public sealed class WatchQuery(KvRange keys)
{
    /// <summary>The key range to watch.</summary>
    public KvRange Keys => keys;

    /// <summary>False to leave out puts.</summary>
    public bool HasPuts { get; init; } = true;

    /// <summary>False to leave out deletions.</summary>
    public bool HasDeletes { get; init; } = true;

    /// <summary>True to also report the version that a change replaced or deleted.</summary>
    public bool WantsPrevious { get; init; }

    /// <summary>True to leave out values.</summary>
    public bool KeysOnly { get; init; }

    /// <summary>True to report keys and values as plain strings if they are valid UTF-8.</summary>
    public bool Utf8 { get; init; }

    /// <summary>Whether a change belongs to this watch.</summary>
    public bool Wants(in KvItemSpan change) => WantsVersion(change.Version) && Keys.Contains(change.Key);

    /// <summary>Whether the filters accept a change with this version number, which is 0 for a deletion.</summary>
    public bool WantsVersion(long version) => version == 0 ? HasDeletes : HasPuts;

    /// <summary>Orders queries by the start of their key range, and then by their other fields.</summary>
    /// <returns>0 if the queries are equal.</returns>
    public static int Compare(WatchQuery left, WatchQuery right)
    {
        int order = left.Keys.Start.Span.SequenceCompareTo(right.Keys.Start.Span);
        if (order == 0)
        {
            order = left.Keys.End.GetValueOrDefault().Span.SequenceCompareTo(right.Keys.End.GetValueOrDefault().Span);
        }

        return order != 0 ? order : left.Flags.CompareTo(right.Flags);
    }

    private (bool, bool, bool, bool, bool, bool) Flags =>
        (Keys.End.HasValue, HasPuts, HasDeletes, WantsPrevious, KeysOnly, Utf8);
}
