using System.Text.Json;
using System.Text.Json.Serialization;

namespace RaftStore.Contracts;

/// <summary>
/// The body of <c>POST /v1/txn</c>. The limits are 16,384 comparisons, and as many operations per branch.
/// </summary>
/// <param name="Compare">Conditions on the state before the transaction.</param>
/// <param name="Success">The operations to run if all conditions hold.</param>
/// <param name="Failure">The operations to run if a condition does not hold.</param>
/// <param name="Encoding">
/// Set to <c>utf8</c> if keys and values are plain strings; omit for base64. A nested transaction cannot set the
/// encoding.
/// </param>
public sealed record TransactionRequest(
    IReadOnlyList<TransactionCompare>? Compare = null,
    IReadOnlyList<TransactionOperation>? Success = null,
    IReadOnlyList<TransactionOperation>? Failure = null,
    string? Encoding = null
);

/// <summary>
/// Selects keys in one of three ways: by <c>key</c>, by <c>prefix</c>, or by <c>start</c> and <c>end</c>.
/// </summary>
public abstract record KeySelector
{
    /// <summary>One key.</summary>
    [JsonPropertyOrder(-1)]
    public ReadOnlyMemory<byte>? Key { get; init; }

    /// <summary>All keys that begin with these bytes.</summary>
    [JsonPropertyOrder(-1)]
    public ReadOnlyMemory<byte>? Prefix { get; init; }

    /// <summary>The first key of a range; absent for no lower bound.</summary>
    [JsonPropertyOrder(-1)]
    public ReadOnlyMemory<byte>? Start { get; init; }

    /// <summary>The first key after a range; absent for no upper bound.</summary>
    [JsonPropertyOrder(-1)]
    public ReadOnlyMemory<byte>? End { get; init; }
}

/// <summary>
/// A condition that must hold for every selected key. If the range is empty, the condition is evaluated as for a
/// missing key.
/// </summary>
/// <param name="Target">
/// The field to compare: <c>version</c>, <c>createRevision</c>, <c>modRevision</c>, <c>value</c>, <c>lease</c> or
/// <c>exists</c>. With <c>unchangedSince</c> and <c>=</c>, no key may have been put or deleted after a revision.
/// </param>
/// <param name="Op">The operator: <c>=</c>, <c>!=</c>, <c>&lt;</c> or <c>&gt;</c>.</param>
/// <param name="Value">
/// The value to compare with. The JSON type depends on the target: a string for <c>value</c> and <c>lease</c>, a
/// Boolean for <c>exists</c>, and a number for all others.
/// </param>
public sealed record TransactionCompare(string Target, string Op, JsonElement Value) : KeySelector;

/// <summary>One operation of a transaction: exactly one put, delete, get or nested transaction.</summary>
public sealed record TransactionOperation(
    PutOperation? Put = null,
    DeleteOperation? Delete = null,
    GetOperation? Get = null,
    TransactionRequest? Txn = null
);

/// <summary>Writes one key.</summary>
/// <param name="Prev">True to return the replaced item.</param>
/// <param name="Ttl">A duration of at least <c>1s</c>, after which the key is deleted.</param>
/// <param name="Lease">The id of the key's lease. Cannot be combined with <paramref name="Ttl"/>.</param>
public sealed record PutOperation(
    ReadOnlyMemory<byte> Key,
    ReadOnlyMemory<byte> Value,
    bool Prev = false,
    string? Ttl = null,
    string? Lease = null
);

/// <summary>Deletes the selected keys. A range must have at least one non-empty bound.</summary>
/// <param name="Prev">True to return the deleted items.</param>
public sealed record DeleteOperation(bool Prev = false) : KeySelector;

/// <summary>Reads the selected keys, including the changes made by earlier operations of the transaction.</summary>
/// <param name="Limit">The maximum number of items to return, at least 1; absent for no limit.</param>
public sealed record GetOperation(int? Limit = null) : KeySelector;

/// <summary>
/// The part of a <see cref="TransactionResponse"/> that does not depend on the encoding of the items.
/// </summary>
/// <param name="Succeeded">True if all conditions held.</param>
public record TransactionSummary(bool Succeeded);

/// <summary>The response to <c>POST /v1/txn</c>.</summary>
/// <param name="Revision">
/// The store's revision afterwards. A transaction that changes nothing does not advance the revision.
/// </param>
/// <param name="Responses">One response for each operation of the branch that ran, in the same order.</param>
/// <param name="Explain">With <c>explain=true</c>: the first condition that did not hold.</param>
public sealed record TransactionResponse(
    bool Succeeded,
    long Revision,
    IReadOnlyList<OperationResponse> Responses,
    FailedCompare? Explain = null
) : TransactionSummary(Succeeded);

/// <summary>A condition that did not hold.</summary>
/// <param name="Compare">The condition's index in the request, counted from 0.</param>
/// <param name="Saw">The item that the condition was tested against; null if the key does not exist.</param>
public sealed record FailedCompare(int Compare, KvItem? Saw = null);

/// <summary>The result of one operation. Only one field is set: the field that matches the kind of operation.</summary>
public sealed record OperationResponse(
    PutOperationResponse? Put = null,
    DeleteOperationResponse? Delete = null,
    GetOperationResponse? Get = null,
    TransactionResponse? Txn = null
);

/// <summary>The key's new version and, if requested, the item that a put replaced.</summary>
public sealed record PutOperationResponse(long Version, KvItem? Prev = null);

/// <summary>The number of deleted keys and, if requested, their items.</summary>
public sealed record DeleteOperationResponse(long Deleted, IReadOnlyList<KvItem>? Prev = null);

/// <summary>The items that a get operation found, and whether the limit truncated the result.</summary>
public sealed record GetOperationResponse(IReadOnlyList<KvItem> Items, bool More = false);
