using System.Globalization;
using System.Text;
using System.Text.Json;
using RaftStore.Cluster.Settings;
using RaftStore.Kv;
using RaftStore.Kv.Commands;
using RaftStore.Kv.Commands.Transactions;
using RaftStore.Kv.Tables;
using RaftStore.Server.Api.Http.Leases;
using RaftStore.Services.Errors;

namespace RaftStore.Server.Api.Http.Transactions;

/// <summary>Says what is wrong with a transaction's JSON, and where.</summary>
internal sealed class TransactionFormatException(string message, ProblemType? type = null) : Exception(message)
{
    /// <summary>The error to answer with.</summary>
    public Problem Problem { get; } = new(type ?? ProblemType.InvalidRequest, message);
}

/// <summary>Parses the body of a transaction. One document at a time.</summary>
/// <param name="isUtf8">True if keys and values are plain strings; false if they are base64.</param>
internal sealed class TransactionParser(bool isUtf8)
{
    private static readonly string[] Targets = ["version", "createRevision", "modRevision", "value", "lease", "exists"];
    private static readonly string[] Operators = ["=", "!=", "<", ">"];

    /// <summary>Comparisons and operations so far. Counting them here keeps a long body from becoming millions of objects.</summary>
    private int _count;

    /// <summary>Parses a whole body.</summary>
    /// <exception cref="TransactionFormatException">It is malformed.</exception>
    public TransactionRequest Parse(JsonElement json)
    {
        // The state machine has etcd's rule, which counts each nested transaction by itself.
        TransactionRequest whole = Parse(Members(json, "A transaction", "compare", "success", "failure", "encoding"));
        string? fault = LongestBranch(whole) > KvTransaction.MaxOperations
            ? $"a transaction may have {KvTransaction.MaxOperations} operations in each branch, nested ones included" : whole.Transaction.Check();
        return fault is null ? whole : throw new TransactionFormatException($"{char.ToUpperInvariant(fault[0])}{fault[1..]}.");
    }

    private static int LongestBranch(TransactionRequest? request) => request is null ? 0
        : Math.Max(request.Success.Sum(one => 1 + LongestBranch(one.Nested)), request.Failure.Sum(one => 1 + LongestBranch(one.Nested)));

    private TransactionRequest Parse(List<JsonProperty> members)
    {
        List<KvCompare> compares = [];
        List<RequestedOperation> success = [];
        List<RequestedOperation> failure = [];
        KvOperations ifHolds = new();
        KvOperations ifNot = new();
        foreach (JsonProperty member in members.Where(member => member.Name != "encoding"))
        {
            foreach (JsonElement element in Elements(member))
            {
                if (++_count > HardLimits.MaxPlainOperations)
                {
                    throw new TransactionFormatException($"A transaction may have {HardLimits.MaxPlainOperations} comparisons and operations in all.");
                }

                switch (member.Name)
                {
                    case "compare":
                        compares.Add(ParseCompare(element));
                        break;
                    case "success":
                        success.Add(ParseOperation(element, ifHolds));
                        break;
                    default:
                        failure.Add(ParseOperation(element, ifNot));
                        break;
                }
            }
        }

        return new TransactionRequest(new KvTransaction(compares, ifHolds, ifNot), success, failure);
    }

    private static JsonElement.ArrayEnumerator Elements(JsonProperty member) => member.Value.ValueKind == JsonValueKind.Array
        ? member.Value.EnumerateArray()
        : throw new TransactionFormatException($"\"{member.Name}\" must be a list.");

    /// <summary>The members of an object, each of which must have one of these names and appear once.</summary>
    private static List<JsonProperty> Members(JsonElement json, string what, params ReadOnlySpan<string> names)
    {
        if (json.ValueKind != JsonValueKind.Object)
        {
            throw new TransactionFormatException($"{what} must be a JSON object.");
        }

        List<JsonProperty> members = [];
        foreach (JsonProperty member in json.EnumerateObject())
        {
            if (!names.Contains(member.Name))
            {
                throw new TransactionFormatException($"{what} cannot have \"{member.Name}\". It has {string.Join(", ", names.ToArray())}.");
            }

            if (members.Exists(other => other.Name == member.Name))
            {
                throw new TransactionFormatException($"{what} has \"{member.Name}\" twice.");
            }

            members.Add(member);
        }

        return members;
    }

    private static long ParseNumber(JsonElement json, KvCompareTarget target)
    {
        if (target == KvCompareTarget.Exists)
        {
            return ParseFlag(json, "value") ? 1 : 0;
        }

        return json.ValueKind == JsonValueKind.Number && json.TryGetInt64(out long number)
            ? number
            : throw new TransactionFormatException("To compare a version or a revision, \"value\" must be a whole number.");
    }

    private static long ParseLease(JsonElement json) =>
        json.ValueKind == JsonValueKind.String && long.TryParse(json.GetString(), NumberStyles.AllowLeadingSign, CultureInfo.InvariantCulture, out long id)
            ? id
            : throw new TransactionFormatException("A lease is given by its id, a whole number in a string.");

    private static bool ParseFlag(JsonElement json, string name) => json.ValueKind is JsonValueKind.True or JsonValueKind.False
        ? json.GetBoolean()
        : throw new TransactionFormatException($"\"{name}\" must be true or false.");

    private static int IndexOf(string[] names, JsonElement json, string name)
    {
        int place = json.ValueKind == JsonValueKind.String ? Array.IndexOf(names, json.GetString()) : -1;
        return place >= 0 ? place : throw new TransactionFormatException($"\"{name}\" must be one of {string.Join(' ', names)}.");
    }

    private KvCompare ParseCompare(JsonElement json)
    {
        RangeParts range = new();
        KvCompareTarget? target = null;
        KvCompareOperator? how = null;
        JsonElement? operand = null;
        foreach (JsonProperty member in Members(json, "A comparison", "key", "prefix", "start", "end", "target", "op", "value"))
        {
            switch (member.Name)
            {
                case "target":
                    target = (KvCompareTarget)IndexOf(Targets, member.Value, "target");
                    break;
                case "op":
                    how = (KvCompareOperator)IndexOf(Operators, member.Value, "op");
                    break;
                case "value":
                    operand = member.Value;
                    break;
                default:
                    range.Set(member.Name, ParseBytes(member.Value, member.Name));
                    break;
            }
        }

        if (target is not { } what || how is not { } order || operand is not { } value)
        {
            throw new TransactionFormatException("A comparison needs \"key\", \"target\", \"op\" and \"value\".");
        }

        KeyRange keys = range.ToRange("A comparison");
        KvCompare compare = what switch
        {
            KvCompareTarget.Lease => KvCompare.Of(keys.Start, what, order, ParseLease(value)),
            KvCompareTarget.Value => KvCompare.OfValue(keys.Start, order, ParseBytes(value, "value")),
            _ => KvCompare.Of(keys.Start, what, order, ParseNumber(value, what)),
        };
        return range.Key is null ? compare with { Range = keys } : compare;
    }

    private RequestedOperation ParseOperation(JsonElement json, KvOperations operations)
    {
        List<JsonProperty> members = Members(json, "An operation", "put", "delete", "get", "txn");
        if (members.Count != 1)
        {
            throw new TransactionFormatException("An operation must have exactly one of put, delete, get, txn.");
        }

        switch (members[0].Name)
        {
            case "put":
                return ParsePut(members[0].Value, operations);
            case "delete":
                return ParseDelete(members[0].Value, operations);
            case "get":
                return ParseGet(members[0].Value, operations);
            default:
                TransactionRequest nested = Parse(Members(members[0].Value, "A nested transaction", "compare", "success", "failure"));
                operations.Transact(nested.Transaction);
                return new RequestedOperation(OperationKind.Txn, WantsPrevious: false, nested);
        }
    }

    private RequestedOperation ParsePut(JsonElement json, KvOperations operations)
    {
        byte[]? key = null;
        byte[]? value = null;
        bool wantsPrevious = false;
        PutLease lease = default;
        foreach (JsonProperty member in Members(json, "A put", "key", "value", "prev", "ttl", "lease"))
        {
            switch (member.Name)
            {
                case "key":
                    key = ParseBytes(member.Value, "key");
                    break;
                case "value":
                    value = ParseBytes(member.Value, "value");
                    break;
                case "ttl" or "lease" when lease != default:
                    throw new TransactionFormatException("A put has either \"ttl\" or \"lease\", not both.");
                case "ttl":
                    lease = member.Value.ValueKind == JsonValueKind.String && Quantities.TryParseDuration(member.Value.GetString(), out long ttlMs)
                        && KvLease.IsTtl(ttlMs)
                        ? PutLease.WithTtl(ttlMs)
                        : throw new TransactionFormatException(TimeToLive.Invalid("ttl", ProblemType.InvalidRequest).Detail);
                    break;
                case "lease":
                    lease = ParseLease(member.Value) is var id and not 0
                        ? PutLease.Of(id) : throw new TransactionFormatException("A lease has an id other than 0. Leave out \"lease\" for none.");
                    break;
                default:
                    wantsPrevious = ParseFlag(member.Value, "prev");
                    break;
            }
        }

        if (key is null || value is null)
        {
            throw new TransactionFormatException("A put needs a \"key\" and a \"value\".");
        }

        operations.Put(new PutCommand(key, value, wantsPrevious: wantsPrevious, lease: lease));
        return new RequestedOperation(OperationKind.Put, wantsPrevious);
    }

    private RequestedOperation ParseDelete(JsonElement json, KvOperations operations)
    {
        RangeParts range = new();
        bool wantsPrevious = false;
        foreach (JsonProperty member in Members(json, "A delete", "key", "prefix", "start", "end", "prev"))
        {
            if (member.Name == "prev")
            {
                wantsPrevious = ParseFlag(member.Value, "prev");
            }
            else
            {
                range.Set(member.Name, ParseBytes(member.Value, member.Name));
            }
        }

        KeyRange keys = range.ToRange("A delete");
        if (range.Key is { } key)
        {
            operations.Delete(new DeleteCommand(key, wantsPrevious: wantsPrevious));
        }
        else if (keys.Start.IsEmpty && keys.End is null or { IsEmpty: true })
        {
            throw new TransactionFormatException("To delete a range, at least one bound must not be empty.");
        }
        else
        {
            operations.Delete(new DeleteRangeCommand(keys, wantsPrevious));
        }

        return new RequestedOperation(OperationKind.Delete, wantsPrevious);
    }

    private RequestedOperation ParseGet(JsonElement json, KvOperations operations)
    {
        RangeParts range = new();
        int limit = 0;
        foreach (JsonProperty member in Members(json, "A get", "key", "prefix", "start", "end", "limit"))
        {
            if (member.Name == "limit")
            {
                limit = member.Value.ValueKind == JsonValueKind.Number && member.Value.TryGetInt32(out int number) && number > 0
                    ? number
                    : throw new TransactionFormatException($"\"limit\" must be from 1 to {int.MaxValue}. Leave it out for all keys.");
            }
            else
            {
                range.Set(member.Name, ParseBytes(member.Value, member.Name));
            }
        }

        KeyRange keys = range.ToRange("A get");
        if (range.Key is { Length: 0 })
        {
            throw new TransactionFormatException("A key has at least 1 byte.", ProblemType.InvalidKey);
        }

        operations.Read(new RangeQuery(keys) { Limit = limit });
        return new RequestedOperation(OperationKind.Get, WantsPrevious: false);
    }

    private byte[] ParseBytes(JsonElement json, string name)
    {
        if (json.ValueKind != JsonValueKind.String)
        {
            throw new TransactionFormatException($"\"{name}\" must be a string.");
        }

        if (isUtf8)
        {
            return Encoding.UTF8.GetBytes(json.GetString()!);
        }

        return json.TryGetBytesFromBase64(out byte[]? bytes)
            ? bytes
            : throw new TransactionFormatException($"\"{name}\" is not base64. For plain text, add \"encoding\":\"utf8\" to the transaction.");
    }

    /// <summary>The members that name a key or a range.</summary>
    private sealed class RangeParts
    {
        private byte[]? _prefix;
        private byte[]? _start;
        private byte[]? _end;

        public byte[]? Key { get; private set; }

        public void Set(string name, byte[] bytes)
        {
            switch (name)
            {
                case "key":
                    Key = bytes;
                    break;
                case "prefix":
                    _prefix = bytes;
                    break;
                case "start":
                    _start = bytes;
                    break;
                default:
                    _end = bytes;
                    break;
            }
        }

        public KeyRange ToRange(string what)
        {
            bool isBetween = _start is not null || _end is not null;
            if ((Key is null ? 0 : 1) + (_prefix is null ? 0 : 1) + (isBetween ? 1 : 0) != 1)
            {
                throw new TransactionFormatException($"{what} needs exactly one of \"key\", \"prefix\", or \"start\" with \"end\".");
            }

            if (Key is { } key)
            {
                return KeyRange.Only(key);
            }

            return _prefix is { } prefix ? KeyRange.Prefix(prefix) : _end is { } end ? KeyRange.Between(_start ?? [], end) : KeyRange.From(_start!);
        }
    }
}
