using RaftStore.Kv;
using RaftStore.Server.Requests;
using static RaftStore.Server.Requests.Parameters;

namespace RaftStore.Server.Api.Http;

/// <summary>
/// A kind of request about keys, with the parameters that apply to it. All kinds know each other's parameters, so that
/// an error can say what is misplaced or contradictory.
/// </summary>
/// <param name="Purpose">The kind of request, for errors.</param>
/// <param name="Rows">The parameters that this kind of request accepts.</param>
internal sealed record KeyQuery(string Purpose, Parameter[] Rows)
{
    private static readonly Parameter[] Freshness = [Consistency, MinRevision, MaxStaleness];

    public static readonly KeyQuery Get = new(
        "a read of one key",
        [Key, Parameters.Encoding, Revision, AtMoment, .. Freshness, IfNoneMatch, Prefer]
    );
    public static readonly KeyQuery Delete = new(
        "the deletion of one key",
        [Key, Parameters.Encoding, Previous, IfMatch, IfNoneMatch]
    );
    public static readonly KeyQuery Put = new("a write of one key", [.. Delete.Rows, Ttl, Lease]);
    public static readonly KeyQuery Increment = new("an increment", [Key]);
    public static readonly KeyQuery DeleteRange = new("the deletion of a range", [Prefix, Start, End]);
    public static readonly KeyQuery List = new(
        "a list",
        [
            Prefix,
            Start,
            End,
            Limit,
            Cursor,
            Reverse,
            KeysOnly,
            CountOnly,
            Parameters.Encoding,
            Revision,
            AtMoment,
            .. Freshness,
        ]
    );

    public static readonly KeyQuery Watch = new(
        "a watch",
        [Key, Prefix, Start, End, FromRevision, Previous, KeysOnly, Filter, Parameters.Encoding, Progress, LastEventId]
    );

    public static readonly KeyQuery Find = new(
        "the revision of a moment",
        [Key, Prefix, Start, End, AtMoment, .. Freshness]
    );
    public static readonly KeyQuery Log = new(
        "a list of changes",
        [Key, Prefix, Start, End, Since, Until, Limit, Changes, Values, MinDeletes, Parameters.Author, .. Freshness]
    );
    public static readonly KeyQuery Diff = new(
        "a diff",
        [Key, Prefix, Start, End, From, To, Limit, Cursor, KeysOnly, CountOnly, Parameters.Encoding, .. Freshness]
    );
    public static readonly KeyQuery Preview = new("the preview of a revert", [Key, Prefix, To, Undo]);
    public static readonly KeyQuery Revert = new("a revert", [Key, Prefix]);

    private static readonly Parameter[] Known =
    [
        .. Put.Rows.Union(List.Rows).Union(Watch.Rows).Union(Log.Rows).Union(Diff.Rows).Union(Preview.Rows),
        Colons,
        Search,
    ];

    /// <summary>The keys that a query selects: one key, a prefix, or a range. Without any of these, all keys.</summary>
    public static KvRange RangeOf(RequestTarget target)
    {
        if (Key.Of(target) is { } key)
        {
            return KvRange.Only(key);
        }

        if (Prefix.Of(target) is { } prefix)
        {
            return KvRange.Prefix(prefix);
        }

        byte[] start = Start.Of(target) ?? [];
        return End.Of(target) is { } end ? KvRange.Between(start, end) : KvRange.From(start);
    }

    /// <summary>The freshness and the revision that a checked query asks for.</summary>
    public static ReadConstraints ConstraintsOf(RequestTarget target) =>
        new(IsStale(target), MinRevision.Of(target) ?? 0, MaxStaleness.Of(target), Revision.Of(target))
        {
            At = AtMoment.Of(target),
        };

    /// <summary>
    /// Checks what is wrong in every kind of request: unknown, repeated, malformed and contradicting parameters.
    /// </summary>
    /// <returns>The error, or null.</returns>
    public static Problem? CheckValues(RequestTarget target) =>
        target.Query.IsEmpty
            ? null
            : Parameter.CheckQuery(target, Known, refusesRepeats: true)
                ?? (Contradiction(target) is { } detail ? Parameter.Invalid(detail) : null);

    /// <summary>Refuses parameters that do not apply to this kind of request.</summary>
    /// <returns>The error, or null.</returns>
    public Problem? CheckApplies(RequestTarget target)
    {
        for (QueryReader given = new(target.Query); given.Next(); )
        {
            if (Parameter.IndexOf(Rows, given.Name) >= 0)
            {
                continue;
            }

            // A name that no kind knows is left to CheckValues.
            int index = Parameter.IndexOf(Known, given.Name);
            if (index >= 0)
            {
                return Parameter.Invalid($"'{Known[index].Name}' does not apply to {Purpose}.");
            }
        }

        return null;
    }

    /// <summary>Checks a query for this kind of request.</summary>
    /// <returns>The error, or null.</returns>
    public Problem? Check(RequestTarget target) => CheckValues(target) ?? CheckApplies(target);

    private static string? Contradiction(RequestTarget target)
    {
        bool hasPrefix = Prefix.IsIn(target);
        bool hasBound = Start.IsIn(target) || End.IsIn(target);
        if ((hasPrefix || hasBound) && (target.HasKey || Key.IsIn(target)))
        {
            return "Give either a key or a range ('prefix', or 'start' and 'end'), not both.";
        }

        if (hasPrefix && hasBound)
        {
            return "Give either 'prefix', or 'start' and 'end', not both.";
        }

        if (Ttl.IsIn(target) && Lease.IsIn(target))
        {
            return "Give either 'ttl' or 'lease', not both: a lease has its own time to live.";
        }

        if (Revision.IsIn(target) && AtMoment.IsIn(target))
        {
            return "Give either 'revision' or 'at', not both.";
        }

        if (CountOnly.IsSet(target) && Cursor.IsIn(target))
        {
            return "'count_only' counts the whole range, so it cannot be combined with 'cursor'.";
        }

        if (MaxStaleness.IsIn(target) && !IsStale(target))
        {
            return "'max_staleness' needs consistency=stale, because a linearizable read is never stale.";
        }

        return null;
    }
}
