using Grpc.Core;
using Microsoft.AspNetCore.Http.Features;
using Microsoft.AspNetCore.WebUtilities;
using RaftStore.Server.Requests;
using RaftStore.Server.Responses;
using RaftStore.Server.Telemetry;
using RaftStore.Services.Audit;

namespace RaftStore.Server.Api.Etcd;

/// <summary>
/// Writes errors as etcd's clients expect them: as a gRPC status, or as the JSON gateway's error object.
/// </summary>
internal sealed class EtcdErrorFormat : IErrorFormat
{
    /// <summary>The content type of gRPC.</summary>
    public const string GrpcMediaType = "application/grpc";

    private const string JsonPath = "/v3";

    /// <summary>The key in <see cref="HttpContext.Items"/> for the error that the JSON gateway wrote.</summary>
    private static readonly object JsonError = new();

    /// <inheritdoc/>
    public bool TryWrite(HttpContext context, Problem problem)
    {
        if (context.Request.ContentType?.StartsWith(GrpcMediaType, StringComparison.OrdinalIgnoreCase) == true)
        {
            WriteGrpc(context, EtcdErrors.Of(problem));
            return true;
        }

        bool isJson = context.Request.Path.Value?.StartsWith(JsonPath, StringComparison.Ordinal) == true;
        if (isJson)
        {
            bool isStream =
                context.GetEndpoint()?.Metadata.GetMetadata<EtcdMethod>() is { Method.Type: not MethodType.Unary };
            RpcException error =
                problem.Type == ProblemType.NotFound ? EtcdErrors.UnknownPath() : EtcdErrors.Of(problem);
            WriteJson(context.Response, error, isStream);
        }

        return isJson;
    }

    /// <inheritdoc/>
    public string? OutcomeOf(HttpContext context)
    {
        if (context.Items.TryGetValue(JsonError, out object? error))
        {
            return OutcomeOf((Status)error!);
        }

        return RequestTelemetry.GrpcStatusOf(context, out StatusCode code) is { } fields && code != StatusCode.OK
            ? OutcomeOf(new Status(code, Uri.UnescapeDataString(fields.GrpcMessage.ToString())))
            : null;
    }

    /// <summary>
    /// Ends a gRPC response with an error: in its trailers if it has begun, and otherwise in its headers.
    /// </summary>
    public static void WriteGrpc(HttpContext context, RpcException error)
    {
        IHeaderDictionary fields = context.Response.Headers;
        if (context.Response.HasStarted)
        {
            fields = context.Features.GetRequiredFeature<IHttpResponseTrailersFeature>().Trailers;
        }
        else
        {
            fields.ContentType = GrpcMediaType;
        }

        CopyTrailers(error, fields);
        fields.GrpcStatus = ((int)error.StatusCode).ToString(CultureInfo.InvariantCulture);
        fields.GrpcMessage = PercentEncode(error.Status.Detail);
    }

    /// <summary>
    /// Writes an error of the JSON API. The error's trailers become headers, and the gRPC retry delay is also sent as
    /// <c>Retry-After</c>.
    /// </summary>
    /// <param name="response">The response to write to.</param>
    /// <param name="error">The error.</param>
    /// <param name="isStream">
    /// True for a streaming method. etcd gives its errors the stream's format, even before the first message.
    /// </param>
    public static void WriteJson(HttpResponse response, RpcException error, bool isStream = false)
    {
        if (!response.HasStarted && error.Trailers.GetValue(EtcdErrors.PushbackKey) is { } pushbackMs)
        {
            CopyTrailers(error, response.Headers);
            int seconds = int.Parse(pushbackMs, CultureInfo.InvariantCulture) / 1000;
            response.Headers.RetryAfter = seconds.ToString(CultureInfo.InvariantCulture);
        }

        if (isStream)
        {
            WriteStreamEnd(response, error.Status);
        }
        else
        {
            WriteJson(response, error.Status);
        }
    }

    /// <summary>Writes an error of the JSON API.</summary>
    public static void WriteJson(HttpResponse response, Status status) => WriteJson(response, status, json =>
        {
            json.WriteString("error"u8, status.Detail);
            json.WriteString("message"u8, status.Detail);
            json.WriteNumber("code"u8, (int)status.StatusCode);
        });

    /// <summary>
    /// Writes the error line that ends a failed stream. The error line has the same fields as in official etcd builds,
    /// plus the <c>code</c> field that Debian's etcd package adds.
    /// </summary>
    public static void WriteStreamEnd(HttpResponse response, Status status) => WriteJson(response, status, json =>
        {
            int httpStatus = HttpStatus(status.StatusCode);
            json.WriteStartObject("error"u8);
            json.WriteNumber("grpc_code"u8, (int)status.StatusCode);
            json.WriteNumber("http_code"u8, httpStatus);
            json.WriteString("message"u8, status.Detail);
            json.WriteString("http_status"u8, ReasonPhrases.GetReasonPhrase(httpStatus));
            json.WriteNumber("code"u8, (int)status.StatusCode);
            json.WriteEndObject();
        });

    /// <summary>
    /// Encodes only the bytes that gRPC requires, as etcd does. Clients recognize errors by their text, and
    /// JavaScript's <c>decodeURI</c> leaves an encoded colon as it is.
    /// </summary>
    private static string PercentEncode(string message)
    {
        StringBuilder encoded = new(message.Length);
        foreach (byte code in Encoding.UTF8.GetBytes(message))
        {
            if ((char)code is >= ' ' and <= '~' and not '%')
            {
                encoded.Append((char)code);
            }
            else
            {
                encoded.Append(CultureInfo.InvariantCulture, $"%{code:X2}");
            }
        }

        return encoded.ToString();
    }

    private static void CopyTrailers(RpcException error, IHeaderDictionary fields)
    {
        foreach (Metadata.Entry trailer in error.Trailers)
        {
            fields[trailer.Key] = trailer.Value;
        }
    }

    private static void WriteJson(HttpResponse response, Status status, Action<Utf8JsonWriter> writeFields)
    {
        response.HttpContext.Items[JsonError] = status;
        ArrayBufferWriter<byte> body = new();
        using (Utf8JsonWriter json = new(body, ProblemWriter.Options))
        {
            json.WriteStartObject();
            writeFields(json);
            json.WriteEndObject();
        }

        body.Write("\n"u8);
        if (response.HasStarted)
        {
            response.BodyWriter.Write(body.WrittenSpan);
            return;
        }

        response.StatusCode = HttpStatus(status.StatusCode);
        FixedLengthBody.Write(response, MediaTypes.Json, body.WrittenSpan);
    }

    /// <summary>The HTTP status that etcd's JSON gateway uses for a gRPC code.</summary>
    private static int HttpStatus(StatusCode code) =>
        code switch
        {
            StatusCode.OK => StatusCodes.Status200OK,
            StatusCode.InvalidArgument or StatusCode.FailedPrecondition or StatusCode.OutOfRange =>
                StatusCodes.Status400BadRequest,
            StatusCode.Unauthenticated => StatusCodes.Status401Unauthorized,
            StatusCode.PermissionDenied => StatusCodes.Status403Forbidden,
            StatusCode.NotFound => StatusCodes.Status404NotFound,
            StatusCode.Cancelled => StatusCodes.Status408RequestTimeout,
            StatusCode.AlreadyExists or StatusCode.Aborted => StatusCodes.Status409Conflict,
            StatusCode.ResourceExhausted => StatusCodes.Status429TooManyRequests,
            StatusCode.Unimplemented => StatusCodes.Status501NotImplemented,
            StatusCode.Unavailable => StatusCodes.Status503ServiceUnavailable,
            StatusCode.DeadlineExceeded => StatusCodes.Status504GatewayTimeout,
            _ => StatusCodes.Status500InternalServerError,
        };

    private static string OutcomeOf(Status status) =>
        status switch
        {
            { StatusCode: StatusCode.PermissionDenied } => ProblemType.Forbidden.Name,
            { StatusCode: StatusCode.Unauthenticated } => ProblemType.Unauthenticated.Name,
            { StatusCode: StatusCode.Cancelled or StatusCode.DeadlineExceeded } => AuditEntry.Cancelled,
            _ when EtcdErrors.IsWrongPassword(status) => ProblemType.Unauthenticated.Name,
            _ when status.Detail == EtcdErrors.CredentialEnded().Status.Detail => ProblemType.Unauthenticated.Name,
            _ => status.Detail,
        };
}
