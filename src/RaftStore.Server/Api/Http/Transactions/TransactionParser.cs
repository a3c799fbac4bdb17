using RaftStore.Contracts;
using RaftStore.Kv;
using RaftStore.Server.Requests;

namespace RaftStore.Server.Api.Http.Transactions;

/// <summary>Validates a <see cref="TransactionRequest"/>, and converts it into a transaction of the store.</summary>
/// <param name="isUtf8">True if keys and values are plain strings; false if they are base64.</param>
internal sealed class TransactionParser(bool isUtf8)
{
    /// <summary>Each level of nested transactions takes three levels of JSON.</summary>
    public static readonly JsonLimits Limits = new(MaxDepth: 64, KvTransaction.MaxParts, "comparisons and operations");

    // The names are in the order of the values of KvCompareTarget and KvCompareOperator.
    private static readonly string[] Targets =
    [
        "version",
        "createRevision",
        "modRevision",
        "value",
        "lease",
        "exists",
        "unchangedSince",
    ];
    private static readonly string[] Operators = ["=", "!=", "<", ">"];

    /// <summary>
    /// Converts a request. Keys and values are decoded in place, so each request can be converted only once.
    /// </summary>
    /// <returns>The error, or null.</returns>
    public static Problem? Parse(TransactionRequest request, out KvTransaction transaction)
    {
        transaction = null!;
        if (request.Encoding is not (null or "utf8"))
        {
            return JsonBody.Invalid("'encoding' must be \"utf8\", or be left out for base64.");
        }

        try
        {
            transaction = new TransactionParser(isUtf8: request.Encoding is not null).ToTransaction(request);
        }
        catch (InvalidTransactionException exception)
        {
            return exception.Problem;
        }

        // In the HTTP API, nested operations count toward their branch's limit. The state machine, like etcd, limits
        // each nested transaction separately.
        string? fault =
            LongestBranch(request) > KvTransaction.MaxOperations
                ? $"a transaction may have {KvTransaction.MaxOperations} operations in each branch, nested ones included"
                : transaction.Check();
        return fault is null ? null : JsonBody.Invalid($"{char.ToUpperInvariant(fault[0])}{fault[1..]}.");
    }

    private static int LongestBranch(TransactionRequest? request) =>
        request is null
            ? 0
            : Math.Max(
                request.Success?.Sum(one => 1 + LongestBranch(one.Txn)) ?? 0,
                request.Failure?.Sum(one => 1 + LongestBranch(one.Txn)) ?? 0
            );

    private static InvalidTransactionException Invalid(string detail) => new(JsonBody.Invalid(detail));

    private static int IndexOf(string[] names, string name, string field)
    {
        int index = Array.IndexOf(names, name);
        if (index < 0)
        {
            throw Invalid($"'{field}' must be one of {string.Join(' ', names)}.");
        }

        return index;
    }

    private static long ParseLease(string? text)
    {
        if (!long.TryParse(text, NumberStyles.AllowLeadingSign, CultureInfo.InvariantCulture, out long id))
        {
            throw Invalid("A lease is given by its id, a whole number in a string.");
        }

        return id;
    }

    private static LeaseBinding LeaseOf(PutOperation put)
    {
        if (put is { Ttl: not null, Lease: not null })
        {
            throw Invalid("A put has either 'ttl' or 'lease', not both.");
        }

        if (put.Ttl is { } ttl)
        {
            if (TimeToLive.Parse(ttl, out long ttlMs) is { } problem)
            {
                throw new InvalidTransactionException(problem);
            }

            return LeaseBinding.WithTtl(ttlMs);
        }

        if (put.Lease is null)
        {
            return LeaseBinding.None;
        }

        long id = ParseLease(put.Lease);
        if (id == 0)
        {
            throw Invalid("A lease has an id other than 0. Leave out 'lease' for none.");
        }

        return LeaseBinding.Of(id);
    }

    private KvTransaction ToTransaction(TransactionRequest request) =>
        new(
            [.. (request.Compare ?? []).Select(ToCompare)],
            ToOperations(request.Success),
            ToOperations(request.Failure)
        );

    private KvCompare ToCompare(TransactionCompare json)
    {
        var target = (KvCompareTarget)IndexOf(Targets, json.Target, "target");
        var how = (KvCompareOperator)IndexOf(Operators, json.Op, "op");
        KvRange keys = ToRange(json, "A comparison");
        string? text = json.Value.ValueKind == JsonValueKind.String ? json.Value.GetString() : null;
        KvCompare compare = (target, json.Value.ValueKind) switch
        {
            (KvCompareTarget.UnchangedSince, _) when how != KvCompareOperator.Equal => throw Invalid(
                "For the target 'unchangedSince', 'op' must be =."
            ),
            (KvCompareTarget.Lease, _) => KvCompare.Of(keys.Start, target, how, ParseLease(text)),
            (KvCompareTarget.Value, JsonValueKind.String) => KvCompare.OfValue(
                keys.Start,
                how,
                Decode(Encoding.UTF8.GetBytes(text!), "value")
            ),
            (KvCompareTarget.Value, _) => throw Invalid("To compare a value, 'value' must be a string."),
            (KvCompareTarget.Exists, JsonValueKind.True or JsonValueKind.False) => KvCompare.Of(
                keys.Start,
                target,
                how,
                json.Value.GetBoolean() ? 1 : 0
            ),
            (KvCompareTarget.Exists, _) => throw Invalid("For the target 'exists', 'value' must be true or false."),
            (_, JsonValueKind.Number) when json.Value.TryGetInt64(out long number) => KvCompare.Of(
                keys.Start,
                target,
                how,
                number
            ),
            _ => throw Invalid("To compare a version or a revision, 'value' must be a whole number."),
        };
        return json.Key is null ? compare with { Range = keys } : compare;
    }

    private KvOperations ToOperations(IReadOnlyList<TransactionOperation>? branch)
    {
        KvOperations operations = new();
        foreach (TransactionOperation operation in branch ?? [])
        {
            // The positions are put, delete, get and txn.
            switch (operation)
            {
                case ({ } put, null, null, null):
                    operations.Put(
                        new PutCommand(
                            Decode(put.Key, "key").Span,
                            Decode(put.Value, "value").Span,
                            wantsPrevious: put.Prev,
                            lease: LeaseOf(put)
                        )
                    );
                    break;
                case (null, { Key: not null } delete, null, null):
                    operations.Delete(
                        new DeleteCommand(ToRange(delete, "A delete").Start.Span, wantsPrevious: delete.Prev)
                    );
                    break;
                case (null, { } delete, null, null):
                    KvRange keys = ToRange(delete, "A delete");
                    if (keys is { Start.IsEmpty: true, End: null or { IsEmpty: true } })
                    {
                        throw Invalid("To delete a range, at least one bound must not be empty.");
                    }

                    operations.Delete(new DeleteRangeCommand(keys, delete.Prev));
                    break;
                case (null, null, { } get, null):
                    operations.Read(ToQuery(get));
                    break;
                case (null, null, null, { } nested):
                    if (nested.Encoding is not null)
                    {
                        throw Invalid("A nested transaction cannot have 'encoding'.");
                    }

                    operations.Transact(ToTransaction(nested));
                    break;
                default:
                    throw Invalid("An operation must have exactly one of put, delete, get, txn.");
            }
        }

        return operations;
    }

    private RangeQuery ToQuery(GetOperation get)
    {
        KvRange keys = ToRange(get, "A get");
        return get switch
        {
            { Limit: < 1 } => throw Invalid($"'limit' must be from 1 to {int.MaxValue}. Leave it out for all keys."),
            { Key: not null } when keys.Start.IsEmpty => throw new InvalidTransactionException(
                new Problem(ProblemType.InvalidKey, "A key has at least 1 byte.")
            ),
            _ => new RangeQuery(keys) { Limit = get.Limit ?? 0 },
        };
    }

    /// <param name="subject">The name of the comparison or operation, for the error message.</param>
    private KvRange ToRange(KeySelector keys, string subject) =>
        (keys.Key, keys.Prefix, keys.Start, keys.End) switch
        {
            ({ } key, null, null, null) => KvRange.Only(Decode(key, "key")),
            (null, { } prefix, null, null) => KvRange.Prefix(Decode(prefix, "prefix")),
            (null, null, { } start, null) => KvRange.From(Decode(start, "start")),
            (null, null, var start, { } end) => KvRange.Between(
                Decode(start.GetValueOrDefault(), "start"),
                Decode(end, "end")
            ),
            _ => throw Invalid($"{subject} needs exactly one of 'key', 'prefix', or 'start' with 'end'."),
        };

    private ReadOnlyMemory<byte> Decode(ReadOnlyMemory<byte> bytes, string field)
    {
        if (!isUtf8 && !JsonBody.TryDecodeBase64(ref bytes))
        {
            throw Invalid($"'{field}' is not base64. For plain text, add \"encoding\":\"utf8\" to the transaction.");
        }

        return bytes;
    }

    private sealed class InvalidTransactionException(Problem problem) : Exception(problem.Detail)
    {
        public Problem Problem => problem;
    }
}
