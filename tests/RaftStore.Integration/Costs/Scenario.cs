using System.Collections.Immutable;

namespace RaftStore.Integration.Costs;

/// <summary>The request that a scenario measures.</summary>
internal enum Call
{
    Txn,
    List,
    Delete,
    ReadLease,
    RenewLease,
    RevokeLease,
    ListLeases,
    Watch,
    ChangeRole,
}

/// <summary>
/// The sizes and switches of a scenario. Each is 0, which is the simplest, or a power of two. Those up to
/// <see cref="Permissions"/> describe the store, and the others describe the request.
/// </summary>
internal enum Factor
{
    Keys,
    KeyBytes,
    ValueBytes,
    Compressible,
    OldVersions,
    DeletedKeys,
    Prefixes,
    LeasedKeys,
    Leases,
    Roles,
    Permissions,

    Http,
    Compares,
    Reads,
    Puts,
    Deletes,
    Depth,
    RangeKeys,
    OperandBytes,
    Limit,
    SortByValue,
    SortByRevision,
    Descending,
    Filtered,
    KeysOnly,
    CountOnly,
    InThePast,
    Previous,
    Overwrite,
    WithLease,
    Watches,
    DistinctWatches,
    WatchElsewhere,
}

/// <summary>
/// A store, an account, and one valid request of that account. It prints as <c>Txn Keys=1024 Compares=16</c>.
/// </summary>
internal sealed class Scenario(Call call, ImmutableSortedDictionary<Factor, int> factors)
{
    public static readonly Factor[] StoreFactors =
    [
        .. Enum.GetValues<Factor>().Where(factor => factor <= Factor.Permissions),
    ];
    public static readonly Factor[] RequestFactors = [.. Enum.GetValues<Factor>().Except(StoreFactors)];

    /// <summary>The factors that say how many things a request does.</summary>
    public static readonly Factor[] Parts =
    [
        Factor.Compares,
        Factor.Reads,
        Factor.Puts,
        Factor.Deletes,
        Factor.Watches,
    ];

    public Call Call => call;

    /// <summary>The factors that are not 0.</summary>
    public IEnumerable<Factor> Used => factors.Keys;

    public int Keys => Math.Max(1, this[Factor.Keys]);

    /// <summary>The keys are dealt out to this many prefixes, and the account has a permission for each.</summary>
    public int Prefixes => Math.Clamp(this[Factor.Prefixes], 1, Keys);

    /// <summary>The live keys in each range of the request.</summary>
    public int RangeKeys => Math.Clamp(this[Factor.RangeKeys], 1, Keys / Prefixes);

    public int LeasedKeys => Math.Min(this[Factor.LeasedKeys], Keys);

    /// <summary>The changes that build the store.</summary>
    public long History => ((long)Keys * (1 + this[Factor.OldVersions])) + (2 * this[Factor.DeletedKeys]);

    /// <summary>The keys that the request puts or deletes, at most.</summary>
    public long Changes =>
        call switch
        {
            Call.Txn => this[Factor.Puts] + Math.Min(Keys, (long)this[Factor.Deletes] * RangeKeys),
            Call.Delete => RangeKeys,
            Call.RevokeLease => LeasedKeys,
            _ => 0,
        };

    /// <summary>Equal for scenarios with the same store.</summary>
    public string Store => string.Join(' ', StoreFactors.Select(factor => this[factor]));

    /// <summary>
    /// True if the request is within the limits of its API, and if even a node that multiplies its sizes needs only
    /// seconds for it.
    /// </summary>
    public bool IsValid
    {
        get
        {
            long parts = this[Factor.Compares] + this[Factor.Reads] + this[Factor.Puts] + this[Factor.Deletes];
            long keyBytes = this[Factor.KeyBytes] + 32,
                entryBytes = keyBytes + this[Factor.ValueBytes];
            long requestBytes =
                (((2 * parts) + this[Factor.Watches]) * keyBytes)
                + ((long)this[Factor.Puts] * this[Factor.ValueBytes])
                + ((long)this[Factor.Compares] * this[Factor.OperandBytes]);
            long events = this[Factor.Watches] * (call == Call.Watch && Has(Factor.InThePast) ? History : Changes);
            long results = ((long)this[Factor.Reads] * RangeKeys) + events;
            return History <= 1 << 15
                && History * entryBytes <= 4 << 20
                && requestBytes <= 5 << 18
                && (!Has(Factor.Http) || parts <= 400)
                && parts * History <= 1 << 23
                && parts * RangeKeys * entryBytes <= 1 << 30
                && results <= 1 << 20
                && results * entryBytes <= 64 << 20;
        }
    }

    public int this[Factor factor] => factors.GetValueOrDefault(factor);

    public static int MaxOf(Factor factor) =>
        factor switch
        {
            Factor.ValueBytes or Factor.OperandBytes => 1 << 16,
            Factor.Keys or Factor.LeasedKeys or Factor.RangeKeys => 1 << 14,
            Factor.DeletedKeys or Factor.Compares or Factor.Reads or Factor.Puts or Factor.Deletes => 1 << 13,
            Factor.KeyBytes or Factor.Watches => 1 << 12,
            Factor.OldVersions or Factor.Limit => 1 << 10,

            // A role must fit into a request of 16 KiB.
            Factor.Prefixes or Factor.Leases => 1 << 8,

            // A role also has a permission for each prefix, and its JSON must fit into 16 KiB.
            Factor.Permissions => 1 << 6,
            Factor.Roles or Factor.Depth => 1 << 4,
            _ => 1,
        };

    public static Scenario Parse(string text)
    {
        string[] words = text.Split(' ');
        return new Scenario(
            Enum.Parse<Call>(words[0]),
            words[1..]
                .Select(word => word.Split('='))
                .ToImmutableSortedDictionary(pair => Enum.Parse<Factor>(pair[0]), pair => int.Parse(pair[1]))
        );
    }

    public bool Has(Factor factor) => this[factor] > 0;

    /// <summary>False for a factor that means nothing to this call, or that its API lacks.</summary>
    public bool Allows(Factor factor) =>
        factor switch
        {
            <= Factor.Permissions => true,
            Factor.Http => call is not (Call.Watch or Call.ChangeRole),
            Factor.Watches or Factor.DistinctWatches or Factor.WatchElsewhere => call
                is Call.Txn
                    or Call.Delete
                    or Call.RevokeLease
                    or Call.Watch,
            Factor.Previous => call is Call.Txn or Call.Delete or Call.Watch,
            Factor.RangeKeys => call is Call.Txn or Call.List or Call.Delete,
            Factor.InThePast or Factor.Filtered when call == Call.Watch => true,
            >= Factor.Limit and <= Factor.InThePast => call is Call.Txn or Call.List,
            _ => call == Call.Txn,
        };

    public Scenario With(Factor factor, int size) =>
        new(call, size == 0 ? factors.Remove(factor) : factors.SetItem(factor, size));

    /// <summary>The simplest request of another call, on the same store.</summary>
    public Scenario With(Call other) => new(other, factors.RemoveRange(RequestFactors));

    public override string ToString() =>
        string.Join(' ', factors.Select(pair => $"{pair.Key}={pair.Value}").Prepend($"{call}"));
}
