namespace RaftStore.Server.Api.Http;

/// <summary>The query parameters of <c>/v1/kv</c>.</summary>
[Flags]
internal enum KvParameters
{
    None = 0,

    /// <summary>The query parameter <c>key</c> or <c>key64</c>.</summary>
    Key = 1 << 0,

    /// <summary>The query parameter <c>prefix</c> or <c>prefix64</c>.</summary>
    Prefix = 1 << 1,

    /// <summary>The query parameter <c>start</c> or <c>start64</c>.</summary>
    Start = 1 << 2,

    /// <summary>The query parameter <c>end</c> or <c>end64</c>.</summary>
    End = 1 << 3,

    /// <summary>The query parameter <c>limit</c>.</summary>
    Limit = 1 << 4,

    /// <summary>The query parameter <c>cursor</c>.</summary>
    Cursor = 1 << 5,

    /// <summary>The query parameter <c>reverse</c>.</summary>
    Reverse = 1 << 6,

    /// <summary>The query parameter <c>keys_only</c>.</summary>
    KeysOnly = 1 << 7,

    /// <summary>The query parameter <c>count_only</c>.</summary>
    CountOnly = 1 << 8,

    /// <summary>The query parameter <c>encoding</c>.</summary>
    Encoding = 1 << 9,

    /// <summary>The query parameter <c>consistency</c>.</summary>
    Consistency = 1 << 10,

    /// <summary>The query parameter <c>prev</c>.</summary>
    Previous = 1 << 12,

    /// <summary>The query parameter <c>min_revision</c>.</summary>
    MinRevision = 1 << 14,

    /// <summary>The query parameter <c>max_staleness</c>.</summary>
    MaxStaleness = 1 << 15,

    /// <summary>The parameters that control how recent a read must be.</summary>
    Recency = Consistency | MinRevision | MaxStaleness,

    /// <summary>The query parameter <c>revision</c>.</summary>
    Revision = 1 << 16,

    /// <summary>The query parameter <c>from_revision</c>.</summary>
    FromRevision = 1 << 17,

    /// <summary>The query parameter <c>filter</c>.</summary>
    Filter = 1 << 18,

    /// <summary>The query parameter <c>progress</c>.</summary>
    Progress = 1 << 19,

    /// <summary>The query parameter <c>ttl</c>.</summary>
    Ttl = 1 << 20,

    /// <summary>The query parameter <c>lease</c>.</summary>
    Lease = 1 << 21,

    /// <summary>Parameters for the bounds of a range.</summary>
    Bounds = Prefix | Start | End,
}

/// <summary>The names of the parameters, and the parameters that each kind of request accepts.</summary>
internal static class KvParameterNames
{
    /// <summary>The parameters allowed when reading one key.</summary>
    public const KvParameters ForGet = KvParameters.Key | KvParameters.Encoding | KvParameters.Revision | KvParameters.Recency;

    /// <summary>The parameters allowed when deleting one key.</summary>
    public const KvParameters ForDelete = KvParameters.Key | KvParameters.Encoding | KvParameters.Previous;

    /// <summary>The parameters allowed when writing one key.</summary>
    public const KvParameters ForPut = ForDelete | KvParameters.Ttl | KvParameters.Lease;

    /// <summary>The parameters allowed when listing a range.</summary>
    public const KvParameters ForList = KvParameters.Bounds | KvParameters.Limit | KvParameters.Cursor | KvParameters.Reverse | KvParameters.KeysOnly
        | KvParameters.CountOnly | KvParameters.Encoding | KvParameters.Revision | KvParameters.Recency;

    /// <summary>The parameters allowed when deleting a range.</summary>
    public const KvParameters ForDeleteRange = KvParameters.Bounds;

    /// <summary>The parameters allowed for a watch.</summary>
    public const KvParameters ForWatch = KvParameters.Key | KvParameters.Bounds | KvParameters.FromRevision | KvParameters.Previous | KvParameters.KeysOnly
        | KvParameters.Filter | KvParameters.Encoding | KvParameters.Progress;

    /// <summary>Finds a parameter by name.</summary>
    /// <param name="isBase64">True if the name is a base64 variant, such as <c>key64</c>.</param>
    /// <returns>The parameter, or <see cref="KvParameters.None"/> if the name is unknown.</returns>
    public static KvParameters Find(ReadOnlySpan<char> name, out bool isBase64)
    {
        isBase64 = name is "key64" or "prefix64" or "start64" or "end64";
        return name switch
        {
            "key" or "key64" => KvParameters.Key,
            "prefix" or "prefix64" => KvParameters.Prefix,
            "start" or "start64" => KvParameters.Start,
            "end" or "end64" => KvParameters.End,
            "limit" => KvParameters.Limit,
            "cursor" => KvParameters.Cursor,
            "reverse" => KvParameters.Reverse,
            "keys_only" => KvParameters.KeysOnly,
            "count_only" => KvParameters.CountOnly,
            "encoding" => KvParameters.Encoding,
            "consistency" => KvParameters.Consistency,
            "revision" => KvParameters.Revision,
            "min_revision" => KvParameters.MinRevision,
            "max_staleness" => KvParameters.MaxStaleness,
            "prev" => KvParameters.Previous,
            "from_revision" => KvParameters.FromRevision,
            "filter" => KvParameters.Filter,
            "progress" => KvParameters.Progress,
            "ttl" => KvParameters.Ttl,
            "lease" => KvParameters.Lease,
            _ => KvParameters.None,
        };
    }

    /// <summary>The name of a single parameter.</summary>
    public static string NameOf(KvParameters parameter) => parameter switch
    {
        KvParameters.Key => "key",
        KvParameters.Prefix => "prefix",
        KvParameters.Start => "start",
        KvParameters.End => "end",
        KvParameters.Limit => "limit",
        KvParameters.Cursor => "cursor",
        KvParameters.Reverse => "reverse",
        KvParameters.KeysOnly => "keys_only",
        KvParameters.CountOnly => "count_only",
        KvParameters.Encoding => "encoding",
        KvParameters.Consistency => "consistency",
        KvParameters.Revision => "revision",
        KvParameters.MinRevision => "min_revision",
        KvParameters.MaxStaleness => "max_staleness",
        KvParameters.Previous => "prev",
        KvParameters.FromRevision => "from_revision",
        KvParameters.Filter => "filter",
        KvParameters.Progress => "progress",
        KvParameters.Ttl => "ttl",
        KvParameters.Lease => "lease",
        _ => throw new ArgumentOutOfRangeException(nameof(parameter), parameter, "Not a single parameter."),
    };
}
