using Microsoft.OpenApi;
using RaftStore.Contracts;
using RaftStore.Kv;

namespace RaftStore.Server.Requests;

/// <summary>
/// The query parameters and request headers of the HTTP API. Each endpoint lists those that it accepts. Durations
/// are read as milliseconds. Only the health probes parse their own queries, as leniently as etcd does.
/// </summary>
internal static class Parameters
{
    /// <summary>The maximum and default number of items on a page of a list.</summary>
    public const int MaxLimit = 1000;

    /// <summary>
    /// The longest that one request may long-poll for a lock, in milliseconds. To wait longer, the client polls again.
    /// </summary>
    private const long MaxPollMs = 600_000;

    // Keys and ranges.
    public static readonly BytesParameter Key = new("key", "A key, percent-encoded.")
    {
        IsKey = true,
        IfEmpty = $"is empty. A key has 1 to {HardLimits.MaxKeyBytes} bytes.",
    };

    public static readonly BytesParameter Prefix = new("prefix", "Selects the keys with this prefix.");
    public static readonly BytesParameter Start = new("start", "The first key of the range.");
    public static readonly BytesParameter End = new("end", "The key after the range.")
    {
        IfEmpty = "is empty, and no key comes before that. For no upper bound, leave it out.",
    };

    // Lists.
    public static readonly Parameter<long?> Limit = Number(
        "limit",
        "The maximum number of items in a page.",
        $"must be a whole number from 1 to {MaxLimit}.",
        min: 1,
        max: MaxLimit
    );

    public static readonly Parameter<string> Cursor = new(
        "cursor",
        JsonSchemaType.String,
        "The cursor of the previous page.",
        complaint: "",
        given => given.Value.ToString()
    );

    public static readonly Parameter<bool?> Colons = Flag(
        "colons",
        "Ends a level at a colon too, not only at a slash."
    );
    public static readonly Parameter<bool?> Reverse = Flag("reverse", "Lists in descending order.");
    public static readonly Parameter<bool?> KeysOnly = Flag("keys_only", "Omits the values.");
    public static readonly Parameter<bool?> CountOnly = Flag("count_only", "Returns only the number of keys.");

    // Reads.
    public static readonly Parameter<string> Encoding = Choice(
        "encoding",
        "How keys and values are written in JSON: base64 (default) or utf8.",
        ["utf8", "base64"]
    );

    public static readonly Parameter<long?> Revision = Number(
        "revision",
        "Reads the store as it was at this revision.",
        "must be a whole number."
    );
    public static readonly Parameter<string> Consistency = Choice(
        "consistency",
        "linearizable (default) or stale.",
        ["linearizable", "stale"]
    );
    public static readonly Parameter<long?> MinRevision = Number(
        "min_revision",
        "Waits until this node has applied this revision.",
        "must be a whole number."
    );
    public static readonly Parameter<long?> MaxStaleness = Duration(
        "max_staleness",
        "Fails a stale read that may be older than this, such as 2s."
    );

    // History.
    public static readonly Parameter<Moment> AtMoment = MomentOf("at", "Reads the store as it was at this moment");
    public static readonly Parameter<Moment> Since = MomentOf("since", "Lists only the revisions after this moment");
    public static readonly Parameter<Moment> Until = MomentOf("until", "Lists only the revisions up to this moment");
    public static readonly Parameter<Moment> From = MomentOf("from", "The moment to start from");
    public static readonly Parameter<Moment> To = MomentOf("to", "The moment to go to");
    public static readonly Parameter<long?> Undo = Number(
        "undo",
        "The one revision to take back.",
        "must be a whole number above 0.",
        min: 1
    );
    public static readonly Parameter<bool?> Values = Flag("values", "Adds the values of puts, up to 64 KiB each.");
    public static readonly Parameter<long?> Changes = Number(
        "changes",
        "The maximum number of changes to list for each revision.",
        $"must be a whole number from 0 to {MaxLimit}.",
        max: MaxLimit
    );

    public static readonly Parameter<long?> MinDeletes = Number(
        "min_deletes",
        "Lists only the revisions that deleted at least this many keys.",
        "must be a whole number."
    );

    public static readonly BytesParameter Author = new(
        "author",
        "Lists only the revisions of the user or token with this name."
    );

    // Writes.
    public static readonly Parameter<bool?> Previous = Flag("prev", "Also returns the previous item.");
    public static readonly Parameter<bool?> Explain = Flag("explain", "Also reports which comparison failed.");
    public static readonly Parameter<long?> Ttl = Duration(
        "ttl",
        "Deletes the key after this time, such as 30s.",
        TimeToLive.Complaint,
        KvLease.IsTtl
    );

    // The id of a lease is a string in OpenAPI, because a JavaScript number cannot hold every id. etcd's clients may
    // choose negative ids.
    public static readonly Parameter<long?> Lease = new(
        "lease",
        JsonSchemaType.String,
        "The lease to attach the key to.",
        "must be the id of a lease, a whole number other than 0.",
        ParseLeaseId
    );

    // Watches.
    public static readonly Parameter<long?> FromRevision = Number(
        "from_revision",
        "The first revision to report.",
        "must be a whole number above 0.",
        min: 1
    );
    public static readonly Parameter<long?> Progress = Duration(
        "progress",
        "The interval of progress events while idle, such as 1s."
    );
    public static readonly Parameter<string> Filter = Choice(
        "filter",
        "Reports only one kind of event: put or delete.",
        ["put", "delete"],
        ", and selects the events to report"
    );

    // Leases and locks.
    public static readonly Parameter<bool?> LeaseKeys = Flag("keys", "Also returns the lease's keys.");
    public static readonly Parameter<long?> LeaseLimit = Number(
        "limit",
        "The maximum number of leases or keys.",
        "must be a whole number above 0.",
        min: 1,
        max: int.MaxValue
    );

    public static readonly Parameter<long?> AfterLease = new(
        "after",
        JsonSchemaType.String,
        "Lists only the leases with a higher id.",
        "must be the id of a lease.",
        ParseLeaseId
    );

    public static readonly BytesParameter Search = new(
        "search",
        "Lists only the locks whose name, owner or account contains this text, and counts them."
    );

    public static readonly Parameter<long?> ClaimLease = new(
        "lease",
        JsonSchemaType.String,
        "The lease of the lock claim to wait for.",
        "must be the id of your claim's lease.",
        given => ParseNumber(given, min: 1, max: long.MaxValue)
    );

    public static readonly Parameter<long?> Wait = Duration(
        "wait",
        "How long to wait for the claim's turn, such as 30s.",
        "must be from 0s to 10m.",
        ms => ms <= MaxPollMs
    );

    public static readonly Parameter<long?> Token = Number(
        "token",
        "The fencing token of the lock's holder.",
        "is missing: give the one that you got with the lock.",
        min: 1
    );

    // The cluster.
    public static readonly Parameter<bool?> Redirect = Flag(
        "redirect",
        "Asks for a 307 to the leader if another node leads."
    );
    public static readonly Parameter<bool?> Force = Flag("force", "Makes the change even if it endangers the quorum.");
    public static readonly Parameter<long?> At = Number(
        "at",
        "The log index whose state hash to report.",
        "must be an applied index, given once.",
        isSingle: true
    );

    public static readonly Parameter<long?> Through = Number(
        "through",
        "The index of the last entry to show.",
        "must be a whole number."
    );

    public static readonly Parameter<string> SnapshotConsistency = Choice(
        Consistency.Name,
        Consistency.Description,
        Consistency.Choices!,
        ", given once",
        isSingle: true
    );

    // Headers.
    public static readonly HeaderParameter IfMatch = new(
        "If-Match",
        JsonSchemaType.String,
        "A mod revision in quotes, or * to require that it exists."
    );
    public static readonly HeaderParameter IfNoneMatch = new(
        "If-None-Match",
        JsonSchemaType.String,
        "For a write, * requires that it does not exist. For a read, the ETag of a cached copy."
    );

    public static readonly HeaderParameter Prefer = new(
        "Prefer",
        JsonSchemaType.String,
        "'author' adds the headers RaftStore-Time, -Author, -Message, -Undid and -Reverted-To."
    );
    public static readonly HeaderParameter LastEventId = new(
        "Last-Event-ID",
        JsonSchemaType.Integer,
        "Resumes after this revision."
    );
    public static readonly HeaderParameter[] WriteGuards =
    [
        new(
            WriteGuardHeaders.KeyHeader,
            JsonSchemaType.String,
            "A retry with the same key is applied once. 1 to 64 visible ASCII characters."
        ),
        new(
            WriteGuardHeaders.AckHeader,
            JsonSchemaType.Integer,
            "Frees the session's results up to this sequence number."
        ),
        new(
            WriteGuardHeaders.FenceHeader,
            JsonSchemaType.String,
            "NAME=TOKEN: writes only while this token holds that lock."
        ),
        new(
            WriteGuardHeaders.MessageHeader,
            JsonSchemaType.String,
            "Says why, for the history. At most 256 bytes of UTF-8, percent-encoded."
        ),
    ];

    /// <summary>True if a flag is given and is not <c>false</c>.</summary>
    public static bool IsSet(this Parameter<bool?> flag, RequestTarget target) => flag.Of(target) == true;

    /// <summary>True for <c>consistency=stale</c>.</summary>
    public static bool IsStale(RequestTarget target) => Consistency.Of(target) is "stale";

    /// <summary>True for <c>encoding=utf8</c>.</summary>
    public static bool IsUtf8(RequestTarget target) => Encoding.Of(target) is "utf8";

    private static Parameter<bool?> Flag(string name, string description) =>
        new(name, JsonSchemaType.Boolean, description, "must be true or false.", ParseFlag);

    private static Parameter<long?> Number(
        string name,
        string description,
        string complaint,
        long min = 0,
        long max = long.MaxValue,
        bool isSingle = false
    ) =>
        new(name, JsonSchemaType.Integer, description, complaint, given => ParseNumber(given, min, max))
        {
            Range = (min, max),
            IsSingle = isSingle,
        };

    private static Parameter<long?> Duration(
        string name,
        string description,
        string complaint = "must be a whole number with ms, s, m or h.",
        Func<long, bool>? allows = null
    ) =>
        new(name, JsonSchemaType.String, description, complaint, given =>
            ApiDuration.TryParse(given.Value, out long ms) && (allows is null || allows(ms)) ? ms : null
        );

    private static Parameter<Moment> MomentOf(string name, string description) =>
        new(name, JsonSchemaType.String, $"{description}: {Moment.Syntax}.", $"must be {Moment.Syntax}.", given =>
            Moment.TryParse(Uri.UnescapeDataString(given.Value), out Moment? moment) ? moment : null
        );

    private static Parameter<string> Choice(
        string name,
        string description,
        string[] choices,
        string remark = "",
        bool isSingle = false
    ) =>
        new(name, JsonSchemaType.String, description, $"must be {string.Join(" or ", choices)}{remark}.", given =>
            ParseChoice(given, choices)
        )
        {
            Choices = choices,
            IsSingle = isSingle,
        };

    private static bool? ParseFlag(QueryReader given)
    {
        if (!given.HasValue || given.Value is "true")
        {
            return true;
        }

        return given.Value is "false" ? false : null;
    }

    private static long? ParseLeaseId(QueryReader given) =>
        long.TryParse(given.Value, NumberStyles.AllowLeadingSign, CultureInfo.InvariantCulture, out long id) && id != 0
            ? id
            : null;

    private static long? ParseNumber(QueryReader given, long min, long max) =>
        Digits.TryParse(given.Value, out long number) && number >= min && number <= max ? number : null;

    private static string? ParseChoice(QueryReader given, string[] choices)
    {
        foreach (string choice in choices)
        {
            if (given.Value.SequenceEqual(choice))
            {
                return choice;
            }
        }

        return null;
    }
}
