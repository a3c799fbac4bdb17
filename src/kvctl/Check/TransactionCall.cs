using System.Buffers;
using System.Net.Http.Headers;
using System.Text.Json;
using RaftStore.Verification.Operations;

namespace RaftStore.Kvctl.Check;

/// <summary>Sends half of the conditional puts as transactions, which must behave the same.</summary>
internal static class TransactionCall
{
    /// <summary>Whether to send this operation as a transaction.</summary>
    public static bool IsFor(Operation operation) =>
        operation.Kind == OperationKind.Put && !operation.Condition.IsNone && (operation.Value![^1] - '0') % 2 == 0;

    /// <summary>The request: the condition becomes a comparison, and if it fails, the key is read.</summary>
    public static HttpRequestMessage Build(Operation operation)
    {
        ArrayBufferWriter<byte> body = new();
        using (var json = new Utf8JsonWriter(body))
        {
            json.WriteStartObject();
            json.WriteString("encoding", "utf8");
            json.WriteStartArray("compare");
            json.WriteStartObject();
            json.WriteString("key", operation.Key);
            json.WriteString("op", "=");
            if (operation.Condition.IsRevision)
            {
                json.WriteString("target", "modRevision");
                json.WriteNumber("value", operation.Condition.Revision);
            }
            else
            {
                json.WriteString("target", "exists");
                json.WriteBoolean("value", operation.Condition.IsExists);
            }

            json.WriteEndObject();
            json.WriteEndArray();
            WriteBranch(json, "success", "put", operation.Key, operation.Value);
            WriteBranch(json, "failure", "get", operation.Key, value: null);
            json.WriteEndObject();
        }

        return new HttpRequestMessage(HttpMethod.Post, "/v1/txn")
        {
            Content = new ByteArrayContent(body.WrittenSpan.ToArray()) { Headers = { ContentType = new MediaTypeHeaderValue("application/json") } },
        };
    }

    /// <summary>Reads the response.</summary>
    public static Operation Read(Operation operation, byte[] body)
    {
        JsonElement json = JsonElement.Parse(body);
        operation = operation with { Changed = json.GetProperty("succeeded").GetBoolean(), Revision = json.GetProperty("revision").GetInt64() };
        if (operation.Changed)
        {
            return operation;
        }

        JsonElement items = json.GetProperty("responses")[0].GetProperty("get").GetProperty("items");
        return operation with { ModRevision = items.GetArrayLength() == 0 ? 0 : items[0].GetProperty("modRevision").GetInt64() };
    }

    private static void WriteBranch(Utf8JsonWriter json, string branch, string kind, string key, string? value)
    {
        json.WriteStartArray(branch);
        json.WriteStartObject();
        json.WriteStartObject(kind);
        json.WriteString("key", key);
        if (value is not null)
        {
            json.WriteString("value", value);
        }

        json.WriteEndObject();
        json.WriteEndObject();
        json.WriteEndArray();
    }
}
