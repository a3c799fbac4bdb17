using System.Buffers.Text;
using System.Runtime.InteropServices;
using System.Text.Json.Serialization;
using System.Text.Json.Serialization.Metadata;
using System.Text.Unicode;
using RaftStore.Contracts;
using RaftStore.Server.Overload;
using RaftStore.Server.Requests;
using RaftStore.Server.Responses;

namespace RaftStore.Server.Api.Http;

/// <summary>Limits on the shape of a request body.</summary>
/// <param name="MaxItems">
/// The maximum total number of items in all lists. This limit keeps a long body from allocating millions of objects.
/// </param>
/// <param name="Items">The noun that error messages use for the items of a list.</param>
/// <param name="RepeatedField">
/// The error type for a field that appears twice; null to report a generic invalid request.
/// </param>
internal sealed record JsonLimits(
    int MaxDepth = 4,
    int MaxItems = int.MaxValue,
    string Items = "list items",
    ProblemType? RepeatedField = null
)
{
    public static readonly JsonLimits Default = new();
}

/// <summary>An <see cref="ApiHandler"/> that also gets the request's parsed body.</summary>
internal delegate ValueTask<Problem?> JsonHandler<in T>(HttpContext context, ApiRequest request, T body);

/// <summary>Reads and writes the records of <see cref="ApiJson"/> as request and response bodies.</summary>
internal static class JsonBody
{
    private const int MaxQuotedLength = 64;

    private static readonly JsonSerializerOptions Options = CreateOptions();

    /// <summary>Maps POST with a JSON body. The handler runs only if the body can be parsed.</summary>
    public static IEndpointConventionBuilder MapPost<T>(
        this IEndpointRouteBuilder routes,
        string pattern,
        JsonHandler<T> handler,
        JsonLimits? limits = null
    ) => routes.MapPost(pattern, async (context, request) =>
        {
            (T body, Problem? malformed) = await ReadJsonAsync<T>(context, request, limits);
            return malformed ?? await handler(context, request, body);
        });

    /// <summary>Reads and parses the body of a request.</summary>
    /// <returns>The record, which is only valid if there is no error.</returns>
    public static async ValueTask<(T Body, Problem? Problem)> ReadJsonAsync<T>(
        HttpContext context,
        ApiRequest request,
        JsonLimits? limits = null
    )
    {
        using BodyBuffer buffer = new();
        T body = default!;
        Problem? problem = await BodyReader.ReadJsonAsync(context, request.Policy, buffer)
            ?? await request.WaitToParseAsync(buffer.Bytes.Length);
        problem ??= request.Recheck() ?? Parse(buffer.Bytes.Span, out body, limits);
        return (body, problem);
    }

    /// <summary>
    /// Parses a request body. Refuses unknown, repeated and missing fields, nulls, and values of the wrong type.
    /// </summary>
    /// <returns>An error that names the field, or null.</returns>
    public static Problem? Parse<T>(ReadOnlySpan<byte> json, out T body, JsonLimits? limits = null)
    {
        body = default!;
        try
        {
            Problem? problem = new SchemaValidator(json, limits ?? JsonLimits.Default).Next(typeof(T), field: null);
            if (problem is null)
            {
                body = JsonSerializer.Deserialize(json, TypeInfo<T>())!;
            }

            return problem;
        }
        catch (Exception exception)
            when (exception is InvalidOperationException || exception.InnerException is InvalidOperationException)
        {
            return Invalid("A name or a string in the body is not valid UTF-8, or has half of a surrogate pair.");
        }
        catch (JsonException exception)
        {
            return Invalid(
                json.IsEmpty
                    ? "The body is empty. Send a JSON object, at least {}."
                    : $"The body is not valid JSON: {exception.Message}"
            );
        }
    }

    /// <summary>Writes a whole response, with the common headers.</summary>
    /// <param name="revision">
    /// The store's revision that the response refers to; null for this node's latest revision.
    /// </param>
    /// <returns>Always null (no error), so that a handler can end by returning this method's result.</returns>
    public static Problem? WriteJson<T>(this CommonHeaders common, HttpResponse response, T body, long? revision = null)
    {
        common.Apply(response, revision);
        FixedLengthBody.Write(response, MediaTypes.Json, Format(body));
        return null;
    }

    /// <summary>Serializes a response body.</summary>
    public static byte[] Format<T>(T body) => JsonSerializer.SerializeToUtf8Bytes(body, TypeInfo<T>());

    /// <summary>The error for a body that fails validation.</summary>
    public static Problem Invalid(string detail) => new(ProblemType.InvalidRequest, detail);

    /// <summary>Truncates text from a client so that it fits into an error message.</summary>
    public static string Truncate(string text) =>
        text.Length <= MaxQuotedLength ? text : string.Concat(text.AsSpan(0, MaxQuotedLength), "…");

    /// <summary>Decodes a key or value of a parsed body from base64, in place.</summary>
    /// <returns>False if the bytes are not valid base64.</returns>
    public static bool TryDecodeBase64(ref ReadOnlyMemory<byte> bytes)
    {
        bool isValid =
            Base64.DecodeFromUtf8InPlace(MemoryMarshal.AsMemory(bytes).Span, out int length) == OperationStatus.Done;
        bytes = bytes[..length];
        return isValid;
    }

    /// <summary>
    /// The values of a pair of fields such as <c>key</c> and <c>key64</c>: text if the bytes are UTF-8, otherwise
    /// base64url.
    /// </summary>
    public static (string? Text, string? Base64) TextOrBase64(ReadOnlySpan<byte> bytes) =>
        Utf8.IsValid(bytes) ? (Encoding.UTF8.GetString(bytes), null) : (null, Base64Url.EncodeToString(bytes));

    /// <summary>Null for an empty text, so that a response leaves the field out.</summary>
    public static string? NullIfEmpty(this string text) => text.Length == 0 ? null : text;

    /// <summary>Null for an empty list, so that a response leaves the field out.</summary>
    public static T[]? NullIfEmpty<T>(this IEnumerable<T> items) => items.ToArray() is [_, ..] all ? all : null;

    public static JsonTypeInfo<T> TypeInfo<T>() => Options.GetTypeInfo<T>();

    private static JsonSerializerOptions CreateOptions()
    {
        JsonSerializerOptions options = new(ApiJson.Default.Options)
        {
            Converters = { new UndecodedBytesConverter(), new UtcTimeConverter() },
            TypeInfoResolver = ApiJson.Default.WithAddedModifier(static type =>
            {
                // Write the "replaces" field for every learner, even if the value is null, and omit the field for other
                // members.
                if (type.Type == typeof(ClusterMember))
                {
                    type.Properties.Single(field => field.Name == "replaces").ShouldSerialize = static (member, _) =>
                        ((ClusterMember)member).Role == "learner";
                }
            }),
        };
        options.MakeReadOnly();
        return options;
    }

    /// <summary>
    /// Validates a document against a record's generated metadata, before any object is created. The serializer's
    /// strict mode is not enough: it treats null as an absent field, does not limit lists, and names .NET types in its
    /// errors instead of the valid fields.
    /// </summary>
    private ref struct SchemaValidator(ReadOnlySpan<byte> json, JsonLimits limits)
    {
        private Utf8JsonReader _reader = new(json, new JsonReaderOptions { MaxDepth = limits.MaxDepth });
        private int _items;

        /// <summary>Checks the next value.</summary>
        public Problem? Next(Type type, string? field)
        {
            _reader.Read();
            return Check(Nullable.GetUnderlyingType(type) ?? type, field, isItem: false);
        }

        private static string Subject(string? field, bool isItem)
        {
            if (field is null)
            {
                return "The body";
            }

            return isItem ? $"Each item of '{field}'" : $"'{field}'";
        }

        private static string Names(IEnumerable<JsonPropertyInfo> fields) =>
            string.Join(", ", fields.Select(field => field.Name));

        private Problem? Check(Type type, string? field, bool isItem)
        {
            JsonTypeInfo info = Options.GetTypeInfo(type);
            JsonTokenType token = _reader.TokenType;
            string? expected;
            switch (info.Kind)
            {
                case JsonTypeInfoKind.Object or JsonTypeInfoKind.Dictionary when token == JsonTokenType.StartObject:
                    return CheckFields(info, field, isItem);
                case JsonTypeInfoKind.Enumerable when token == JsonTokenType.StartArray:
                    return CheckItems(info.ElementType!, field);
                case JsonTypeInfoKind.None when type == typeof(JsonElement):
                    // A JsonElement field accepts any JSON value, and the handler checks the value's type. Decode
                    // strings now, so that invalid text throws here and not in the handler.
                    if (token == JsonTokenType.String)
                    {
                        _ = _reader.GetString();
                    }

                    _reader.Skip();
                    return null;
                case JsonTypeInfoKind.None:
                    expected = Type.GetTypeCode(type) switch
                    {
                        TypeCode.Boolean => token is JsonTokenType.True or JsonTokenType.False ? null : "true or false",
                        TypeCode.Int32 => token == JsonTokenType.Number && _reader.TryGetInt32(out _)
                            ? null
                            : "a whole number of at most 32 bits",
                        TypeCode.Int64 => token == JsonTokenType.Number && _reader.TryGetInt64(out _)
                            ? null
                            : "a whole number of at most 64 bits",
                        TypeCode.Double => token == JsonTokenType.Number ? null : "a number",
                        _ => token == JsonTokenType.String ? null : "a string",
                    };
                    break;
                default:
                    expected = info.Kind == JsonTypeInfoKind.Enumerable ? "a list" : "a JSON object";
                    break;
            }

            return expected is null ? null : Invalid($"{Subject(field, isItem)} must be {expected}.");
        }

        private Problem? CheckFields(JsonTypeInfo info, string? field, bool isItem)
        {
            HashSet<string> names = [];
            while (_reader.Read() && _reader.TokenType == JsonTokenType.PropertyName)
            {
                string name = _reader.GetString()!;

                // A dictionary has an element type and accepts any name. A record accepts only its properties.
                Type? type = info.ElementType
                    ?? info.Properties.FirstOrDefault(known => known.Name == name)?.PropertyType;
                if (type is null)
                {
                    return Invalid(
                        $"{Subject(field, isItem)} cannot have '{Truncate(name)}'. Use {Names(info.Properties)}."
                    );
                }

                if (!names.Add(name))
                {
                    return new Problem(
                        limits.RepeatedField ?? ProblemType.InvalidRequest,
                        $"'{Truncate(name)}' appears twice."
                    );
                }

                if (Next(type, name) is { } problem)
                {
                    return problem;
                }
            }

            return
                info.Properties.FirstOrDefault(known => known.IsRequired && !names.Contains(known.Name)) is { } missing
                ? Invalid(
                    $"'{missing.Name}' is missing. {Subject(field, isItem)} needs {Names(info.Properties.Where(known => known.IsRequired))}."
                )
                : null;
        }

        private Problem? CheckItems(Type type, string? field)
        {
            Problem? problem = null;
            while (problem is null && _reader.Read() && _reader.TokenType != JsonTokenType.EndArray)
            {
                _items++;
                problem =
                    _items > limits.MaxItems
                        ? Invalid($"The body may have {limits.MaxItems} {limits.Items} in all.")
                        : Check(type, field, isItem: true);
            }

            return problem;
        }
    }

    /// <summary>
    /// Reads a key or value as UTF-8 bytes, without decoding base64. Base64 is decoded after parsing, because the field
    /// that selects the encoding may come later in the body.
    /// </summary>
    private sealed class UndecodedBytesConverter : JsonConverter<ReadOnlyMemory<byte>>
    {
        public override ReadOnlyMemory<byte> Read(
            ref Utf8JsonReader reader,
            Type typeToConvert,
            JsonSerializerOptions options
        )
        {
            byte[] bytes = new byte[reader.ValueSpan.Length];
            return bytes.AsMemory(0, reader.CopyString(bytes));
        }

        public override void Write(Utf8JsonWriter writer, ReadOnlyMemory<byte> value, JsonSerializerOptions options) =>
            writer.WriteStringValue(value.Span);
    }

    /// <summary>Writes times with <c>Z</c> instead of <c>+00:00</c>.</summary>
    private sealed class UtcTimeConverter : JsonConverter<DateTimeOffset>
    {
        public override DateTimeOffset Read(
            ref Utf8JsonReader reader,
            Type typeToConvert,
            JsonSerializerOptions options
        ) => reader.GetDateTimeOffset();

        public override void Write(Utf8JsonWriter writer, DateTimeOffset value, JsonSerializerOptions options) =>
            writer.WriteStringValue(value.UtcDateTime);
    }
}
