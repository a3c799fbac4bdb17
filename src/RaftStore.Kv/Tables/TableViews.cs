namespace RaftStore.Kv.Tables;

/// <summary>All tables as of one applied index. Instances are compared by content.</summary>
internal sealed class TableViews : IEquatable<TableViews>
{
    internal TableViews(TableView[] all)
    {
        All = all;
        Hash = 0;
        foreach (TableView table in Filled)
        {
            Hash = Hash128.Of([
                (ulong)(Hash >> 64),
                (ulong)(Hash & ulong.MaxValue),
                table.Id,
                (ulong)(table.Hash >> 64),
                (ulong)(table.Hash & ulong.MaxValue),
            ]);
        }
    }

    /// <summary>
    /// Creates a placeholder that holds only the expected hash of the tables, as read from a snapshot header.
    /// </summary>
    internal TableViews(UInt128 hash)
    {
        All = [];
        Hash = hash;
    }

    /// <summary>The views, in the order of <see cref="StateTableSet"/>.</summary>
    internal TableView[] All { get; }

    /// <summary>
    /// The tables that are not empty. Empty tables are left out of state hashes and snapshots, so a new kind of table
    /// changes neither until it is used.
    /// </summary>
    internal IEnumerable<TableView> Filled => All.Where(table => table.Count > 0);

    /// <summary>A hash over the hashes of all non-empty tables.</summary>
    internal UInt128 Hash { get; }

    /// <summary>Returns the table view of the given type.</summary>
    internal TView Get<TView>()
        where TView : TableView
    {
        foreach (TableView table in All)
        {
            if (table is TView found)
            {
                return found;
            }
        }

        throw new KvInvariantException("the state has no such table");
    }

    /// <inheritdoc/>
    public bool Equals(TableViews? other) => other is not null && other.Hash == Hash;

    /// <inheritdoc/>
    public override bool Equals(object? obj) => Equals(obj as TableViews);

    /// <inheritdoc/>
    public override int GetHashCode() => unchecked((int)Hash);
}
