using System.Text.Json.Serialization;
using System.Text.Unicode;
using RaftStore.Client;
using RaftStore.Contracts;
using RaftStore.Kvctl.Terminal;

namespace RaftStore.Kvctl.Keys;

/// <summary>A key and its value, as in the API: plain strings if both are UTF-8, else base64.</summary>
internal sealed record PairOutput(string Key, string? Value, string Encoding)
{
    public static PairOutput Of(StoreEntry item, bool withValue = true) =>
        Utf8.IsValid(item.Key.Span) && (!withValue || Utf8.IsValid(item.Value.Span))
            ? new(item.Key.ToString(), withValue ? item.Value.ToString() : null, "utf8")
            : InBase64(item, withValue);

    public static PairOutput InBase64(StoreEntry item, bool withValue = true) =>
        new(
            Convert.ToBase64String(item.Key.Span),
            withValue ? Convert.ToBase64String(item.Value.Span) : null,
            "base64"
        );

    public static PairOutput OfKey(ByteSequence key) => Of(new StoreEntry(key, default), withValue: false);
}

/// <summary>Output that can have the time and the author of a change.</summary>
internal abstract record AuthoredOutput
{
    /// <summary>RFC 3339; absent if unknown.</summary>
    public string? Time { get; init; }

    /// <summary>True, or absent.</summary>
    public bool? TimeInDoubt { get; init; }

    public string? Author { get; init; }

    public string? AuthorKind { get; init; }

    public string? Message { get; init; }

    public long? Undid { get; init; }

    public long? RevertedTo { get; init; }

    /// <summary>Adds the time and the author.</summary>
    /// <param name="info">Null if they are unknown.</param>
    public static T Of<T>(T output, ChangeInfo? info)
        where T : AuthoredOutput =>
        output with
        {
            Time = info is null ? null : Moment.Format(info.Time),
            TimeInDoubt = ChangeFormat.IsInDoubt(info) ? true : null,
            Author = info?.Author ?? ChangeFormat.Unknown,
            AuthorKind = info?.AuthorKind ?? ChangeFormat.Unknown,
            Message = info?.Message,
            Undid = info?.Undid > 0 ? info.Undid : null,
            RevertedTo = info?.RevertedTo > 0 ? info.RevertedTo : null,
        };
}

internal sealed record ItemOutput(
    string Key,
    string? Value,
    string Encoding,
    long CreateRevision,
    long ModRevision,
    long Version,
    string? Lease
) : AuthoredOutput
{
    /// <summary>Only for <c>get</c>: the store's revision.</summary>
    public long? Revision { get; init; }

    /// <summary>Only for <c>get</c>: the node that responded.</summary>
    public string? Node { get; init; }

    /// <summary>Only for a stale <c>get</c>.</summary>
    public long? StalenessMs { get; init; }

    public static ItemOutput Of(StoreEntry item, bool withValue = true)
    {
        (string key, string? value, string encoding) = PairOutput.Of(item, withValue);
        string? lease = item.Lease == 0 ? null : item.Lease.ToString();
        return new(key, value, encoding, item.CreateRevision, item.ModRevision, item.Version, lease);
    }
}

internal sealed record PutOutput(bool Applied, long Revision, long? Version, long? CurrentModRevision);

/// <param name="Prev">Written even if null, which says that the key was new.</param>
internal sealed record PutWithPrevOutput(
    bool Applied,
    long Revision,
    long Version,
    [property: JsonIgnore(Condition = JsonIgnoreCondition.Never)] ItemOutput? Prev
);

internal sealed record CountOutput(long Count);

internal sealed record DeletionOutput(long ModRevision, bool Deleted = true) : AuthoredOutput;

internal sealed record WatchOutput(long Revision, IEnumerable<EventOutput> Events);

internal sealed record EventOutput(string Type, ItemOutput Item);

internal sealed record IncrOutput(long Value);

internal sealed record CompactOutput(
    string[] Spared,
    long? Revision = null,
    long? CompactedRevision = null,
    bool? AlreadyCompacted = null
);

[JsonSourceGenerationOptions(
    PropertyNamingPolicy = JsonKnownNamingPolicy.CamelCase,
    DefaultIgnoreCondition = JsonIgnoreCondition.WhenWritingNull
)]
[JsonSerializable(typeof(PairOutput))]
[JsonSerializable(typeof(ItemOutput))]
[JsonSerializable(typeof(PutOutput))]
[JsonSerializable(typeof(PutWithPrevOutput))]
[JsonSerializable(typeof(CountOutput))]
[JsonSerializable(typeof(DeletionOutput))]
[JsonSerializable(typeof(WatchOutput))]
[JsonSerializable(typeof(IncrOutput))]
[JsonSerializable(typeof(CompactOutput))]
internal sealed partial class KeysJson : JsonSerializerContext;
