using RaftStore.Kv.Commands;
using RaftStore.Simulation.Clients;

namespace RaftStore.Simulation.Model;

/// <summary>The kinds of requests.</summary>
internal enum RequestKind
{
    /// <summary>Writes one key, or deletes all keys.</summary>
    Write,

    /// <summary>Reads the newest value.</summary>
    Read,

    /// <summary>Reads the node's current state, at the client's minimum revision or later.</summary>
    ReadAtLeast,

    /// <summary>Reads a key at a past revision.</summary>
    ReadPast,

    /// <summary>Compacts; involves no key.</summary>
    Compact,

    /// <summary>Changes a setting; involves no key.</summary>
    ChangeSettings,

    /// <summary>
    /// A request that <see cref="CoordinationWorkload"/> checks. The keys of CoordinationWorkload are not used by any
    /// other workload.
    /// </summary>
    Coordinate,

    /// <summary>
    /// A request of <see cref="QuotaWorkload"/>. Responses to quota requests are checked only against the model.
    /// </summary>
    Quota,
}

/// <summary>A client's request.</summary>
/// <param name="Kind">What kind of request it is.</param>
/// <param name="Key">The key; null if the request covers all keys or has no key.</param>
/// <param name="Value">The value of a put; null otherwise.</param>
/// <param name="Command">The proposed command; null for a read.</param>
/// <param name="Revision">
/// Depending on the kind: the minimum revision of the response, the revision to read or compact, or 0.
/// </param>
/// <param name="IfAbsent">Whether the key must not exist.</param>
internal sealed record SimulatedRequest(
    RequestKind Kind,
    string? Key,
    string? Value,
    byte[]? Command,
    long Revision = 0,
    bool IfAbsent = false
)
{
    public static SimulatedRequest Compact(long revision) =>
        new(RequestKind.Compact, null, null, CompactCommand.Encode(revision), revision);

    public static SimulatedRequest Put(string key, string value) =>
        new(
            RequestKind.Write,
            key,
            value,
            PutCommand.Encode(Encoding.ASCII.GetBytes(key), Encoding.ASCII.GetBytes(value))
        );

    public static SimulatedRequest PutIfAbsent(string key, string value) =>
        new(
            RequestKind.Write,
            key,
            value,
            PutCommand.Encode(
                Encoding.ASCII.GetBytes(key),
                Encoding.ASCII.GetBytes(value),
                new KvCondition(KvConditionKind.NotExists, 0)
            ),
            IfAbsent: true
        );

    public static SimulatedRequest Delete(string key) =>
        new(RequestKind.Write, key, null, DeleteCommand.Encode(Encoding.ASCII.GetBytes(key)));

    public static SimulatedRequest DeleteAll() =>
        new(
            RequestKind.Write,
            null,
            null,
            new DeleteRangeCommand(KvRange.Prefix("key"u8.ToArray())).Encode().ToArray()
        );

    /// <summary>Creates a request that sets how long history is kept, by age and by number of revisions.</summary>
    public static SimulatedRequest KeepHistory(long ageMs, long revisions) =>
        new(
            RequestKind.ChangeSettings,
            null,
            null,
            SettingsCommand.Encode([
                new KvSettingChange(KvSetting.Find("historyAge")!, ageMs),
                new KvSettingChange(KvSetting.Find("historyRevisionsMin")!, revisions),
            ])
        );

    public static SimulatedRequest Read(string key) => new(RequestKind.Read, key, null, null);

    public static SimulatedRequest ReadAtLeast(string key, long revision) =>
        new(RequestKind.ReadAtLeast, key, null, null, revision);

    public static SimulatedRequest ReadPast(string key, long revision) =>
        new(RequestKind.ReadPast, key, null, null, revision);
}
