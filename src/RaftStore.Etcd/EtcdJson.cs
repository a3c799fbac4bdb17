using System.Buffers;
using System.Buffers.Text;
using System.Collections;
using System.Globalization;
using System.Numerics;
using System.Runtime.InteropServices;
using System.Text.Encodings.Web;
using System.Text.Json;
using System.Text.Json.Serialization;
using System.Text.Json.Serialization.Metadata;

namespace RaftStore.Etcd;

/// <summary>
/// Reads and writes etcd's messages using protobuf's JSON mapping (protobuf.dev/programming-guides/json). The output
/// uses the field names in <c>rpc.proto</c>, base64 for bytes, and strings for 64-bit numbers. Default values are
/// omitted.
/// </summary>
internal static class EtcdJson
{
    /// <summary>The maximum JSON depth, which allows 128 nested transactions.</summary>
    private const int MaxDepth = 512;

    private static readonly JsonSerializerOptions Options = new()
    {
        PropertyNamingPolicy = JsonNamingPolicy.SnakeCaseLower,
        MaxDepth = MaxDepth,
        Converters = { new IntegerConverter<long>(), new IntegerConverter<ulong>(), new BytesConverter() },
        TypeInfoResolver = EtcdJsonContext.Default.WithAddedModifier(LeaveOutDefaults),
    };

    /// <summary>
    /// Reads consecutive messages. Both <c>range_end</c> and <c>rangeEnd</c> are accepted. Unknown fields and nulls are
    /// ignored.
    /// </summary>
    /// <param name="json">UTF-8.</param>
    /// <param name="maxCount">The maximum number of messages to read. Any further input is ignored.</param>
    /// <exception cref="JsonException">A message is malformed.</exception>
    public static List<T> Read<T>(ReadOnlySpan<byte> json, int maxCount = 1)
    {
        List<T> messages = [];
        ArrayBufferWriter<byte> normalized = new(json.Length + 1);
        Utf8JsonReader reader = new(json, new JsonReaderOptions { AllowMultipleValues = true, MaxDepth = MaxDepth });
        while (messages.Count < maxCount && reader.Read())
        {
            using JsonDocument message = JsonDocument.ParseValue(ref reader);
            normalized.ResetWrittenCount();
            try
            {
                using Utf8JsonWriter writer = new(normalized);
                Normalize(message.RootElement, TypeOf<T>(), writer);
            }
            catch (InvalidOperationException notText)
            {
                throw new JsonException(notText.Message, notText);
            }

            messages.Add(
                JsonSerializer.Deserialize(normalized.WrittenSpan, TypeOf<T>())
                    ?? throw new JsonException("null is not a message")
            );
        }

        return messages;
    }

    /// <summary>Writes a message.</summary>
    public static void Write<T>(IBufferWriter<byte> target, T message)
    {
        using Utf8JsonWriter json = new(
            target,
            new JsonWriterOptions { Encoder = JavaScriptEncoder.UnsafeRelaxedJsonEscaping }
        );
        JsonSerializer.Serialize(json, message, TypeOf<T>());
    }

    private static JsonTypeInfo<T> TypeOf<T>() => Options.GetTypeInfo<T>();

    /// <summary>
    /// Copies JSON, renames its fields as in <c>rpc.proto</c>, and drops ignored fields. Renaming is needed because
    /// protobuf's JSON allows two spellings of a field name, but the serializer accepts only one.
    /// </summary>
    private static void Normalize(JsonElement value, JsonTypeInfo type, Utf8JsonWriter target)
    {
        if (value.ValueKind == JsonValueKind.Object && type.Kind == JsonTypeInfoKind.Object)
        {
            target.WriteStartObject();
            foreach (
                JsonProperty field in value
                    .EnumerateObject()
                    .Where(field => field.Value.ValueKind != JsonValueKind.Null)
            )
            {
                if (FindField(type, field.Name) is { } known)
                {
                    target.WritePropertyName(known.Name);
                    Normalize(field.Value, Options.GetTypeInfo(known.PropertyType), target);
                }
            }

            target.WriteEndObject();
        }
        else if (value.ValueKind == JsonValueKind.Array && type.Kind == JsonTypeInfoKind.Enumerable)
        {
            target.WriteStartArray();
            foreach (JsonElement element in value.EnumerateArray())
            {
                Normalize(element, Options.GetTypeInfo(type.ElementType!), target);
            }

            target.WriteEndArray();
        }
        else
        {
            target.WriteRawValue(JsonMarshal.GetRawUtf8Value(value), skipInputValidation: true);
        }
    }

    private static JsonPropertyInfo? FindField(JsonTypeInfo type, string name)
    {
        if (type.Properties.FirstOrDefault(known => known.Name == name) is { } exact)
        {
            return exact;
        }

        // The only other spelling is lowerCamelCase.
        if (name is not [>= 'a' and <= 'z', ..])
        {
            return null;
        }

        string snakeCase = JsonNamingPolicy.SnakeCaseLower.ConvertName(name);
        return type.Properties.FirstOrDefault(known => known.Name == snakeCase);
    }

    private static void LeaveOutDefaults(JsonTypeInfo type)
    {
        foreach (JsonPropertyInfo property in type.Properties)
        {
            property.ShouldSerialize = static (_, value) =>
                value switch
                {
                    null
                    or 0L
                    or 0UL
                    or 0U
                    or false
                    or ""
                    or ICollection { Count: 0 }
                    or ReadOnlyMemory<byte> { Length: 0 } => false,
                    Enum name => Convert.ToInt32(name, CultureInfo.InvariantCulture) != 0,
                    _ => true,
                };
        }
    }

    /// <summary>Reads a number or a string, also in forms such as <c>1.0</c> and <c>1e3</c>.</summary>
    private sealed class IntegerConverter<T> : JsonConverter<T>
        where T : struct, IBinaryInteger<T>
    {
        public override T Read(ref Utf8JsonReader reader, Type typeToConvert, JsonSerializerOptions options) =>
            reader.TokenType is JsonTokenType.Number or JsonTokenType.String
            && T.TryParse(reader.ValueSpan, NumberStyles.Float, CultureInfo.InvariantCulture, out T number)
                ? number
                : throw new JsonException();

        public override void Write(Utf8JsonWriter writer, T value, JsonSerializerOptions options)
        {
            const int MaxLength = 20; // of ulong.MaxValue, and of long.MinValue with its sign
            Span<byte> digits = stackalloc byte[MaxLength];
            value.TryFormat(digits, out int length, default, CultureInfo.InvariantCulture);
            writer.WriteStringValue(digits[..length]);
        }
    }

    /// <summary>Reads standard or URL-safe base64, with or without padding.</summary>
    private sealed class BytesConverter : JsonConverter<ReadOnlyMemory<byte>>
    {
        public override ReadOnlyMemory<byte> Read(
            ref Utf8JsonReader reader,
            Type typeToConvert,
            JsonSerializerOptions options
        )
        {
            if (reader.TryGetBytesFromBase64(out byte[]? bytes))
            {
                return bytes;
            }

            string text = reader.GetString()!.Replace('+', '-').Replace('/', '_');
            if (!Base64Url.IsValid(text))
            {
                throw new JsonException();
            }

            return Base64Url.DecodeFromChars(text);
        }

        public override void Write(Utf8JsonWriter writer, ReadOnlyMemory<byte> value, JsonSerializerOptions options) =>
            writer.WriteBase64StringValue(value.Span);
    }
}

/// <summary>The messages that are available as JSON.</summary>
[JsonSerializable(typeof(RangeRequest))]
[JsonSerializable(typeof(RangeResponse))]
[JsonSerializable(typeof(PutRequest))]
[JsonSerializable(typeof(PutResponse))]
[JsonSerializable(typeof(DeleteRangeRequest))]
[JsonSerializable(typeof(DeleteRangeResponse))]
[JsonSerializable(typeof(TxnRequest))]
[JsonSerializable(typeof(TxnResponse))]
[JsonSerializable(typeof(CompactionRequest))]
[JsonSerializable(typeof(CompactionResponse))]
[JsonSerializable(typeof(WatchRequest))]
[JsonSerializable(typeof(WatchResponse))]
[JsonSerializable(typeof(LeaseGrantRequest))]
[JsonSerializable(typeof(LeaseGrantResponse))]
[JsonSerializable(typeof(LeaseRevokeRequest))]
[JsonSerializable(typeof(LeaseRevokeResponse))]
[JsonSerializable(typeof(LeaseKeepAliveRequest))]
[JsonSerializable(typeof(LeaseKeepAliveResponse))]
[JsonSerializable(typeof(LeaseTimeToLiveRequest))]
[JsonSerializable(typeof(LeaseTimeToLiveResponse))]
[JsonSerializable(typeof(LeaseLeasesRequest))]
[JsonSerializable(typeof(LeaseLeasesResponse))]
[JsonSerializable(typeof(MemberAddRequest))]
[JsonSerializable(typeof(MemberAddResponse))]
[JsonSerializable(typeof(MemberIdRequest))]
[JsonSerializable(typeof(MemberUpdateRequest))]
[JsonSerializable(typeof(MemberListRequest))]
[JsonSerializable(typeof(MembersResponse))]
[JsonSerializable(typeof(AuthenticateRequest))]
[JsonSerializable(typeof(AuthenticateResponse))]
[JsonSerializable(typeof(AuthStatusResponse))]
[JsonSerializable(typeof(AuthNameRequest))]
[JsonSerializable(typeof(UserChangePasswordRequest))]
[JsonSerializable(typeof(UserGrantRoleRequest))]
[JsonSerializable(typeof(UserRevokeRoleRequest))]
[JsonSerializable(typeof(AuthRoleRequest))]
[JsonSerializable(typeof(RoleGrantPermissionRequest))]
[JsonSerializable(typeof(AuthUsersResponse))]
[JsonSerializable(typeof(AuthRolesResponse))]
[JsonSerializable(typeof(AuthRoleGetResponse))]
[JsonSerializable(typeof(EmptyRequest))]
[JsonSerializable(typeof(HeaderResponse))]
[JsonSerializable(typeof(AlarmRequest))]
[JsonSerializable(typeof(AlarmResponse))]
[JsonSerializable(typeof(StatusResponse))]
[JsonSerializable(typeof(HashResponse))]
[JsonSerializable(typeof(HashKvRequest))]
[JsonSerializable(typeof(SnapshotResponse))]
[JsonSerializable(typeof(MoveLeaderRequest))]
[JsonSerializable(typeof(DowngradeRequest))]
[JsonSerializable(typeof(LockRequest))]
[JsonSerializable(typeof(LockResponse))]
[JsonSerializable(typeof(UnlockRequest))]
[JsonSerializable(typeof(CampaignRequest))]
[JsonSerializable(typeof(CampaignResponse))]
[JsonSerializable(typeof(LeaderRequest))]
[JsonSerializable(typeof(LeaderResponse))]
[JsonSerializable(typeof(ResignRequest))]
[JsonSerializable(typeof(ProclaimRequest))]
internal sealed partial class EtcdJsonContext : JsonSerializerContext;
