using System.Buffers;
using System.Globalization;
using System.Text.Json;
using Grpc.Core;
using Microsoft.AspNetCore.Http.Features;
using Microsoft.AspNetCore.WebUtilities;
using RaftStore.Server.Api.Http;
using RaftStore.Server.Middleware;
using RaftStore.Services.Errors;

namespace RaftStore.Server.Api.Etcd;

/// <summary>Answers calls of etcd's API that are refused, also before they reach their handler.</summary>
internal static class EtcdRefusal
{
    private const string GrpcMediaType = "application/grpc";
    private const string JsonPath = "/v3";

    /// <summary>Where a request keeps the error that the JSON API has answered with.</summary>
    private static readonly object JsonError = new();

    /// <summary>Writes the error as etcd's clients expect it.</summary>
    /// <returns>False if the request belongs to another API.</returns>
    public static bool TryWrite(HttpContext context, Problem problem)
    {
        if (context.Request.ContentType?.StartsWith(GrpcMediaType, StringComparison.OrdinalIgnoreCase) == true)
        {
            Status status = EtcdErrors.Of(problem).Status;
            HttpResponse response = context.Response;
            response.ContentType = GrpcMediaType;
            response.Headers.GrpcStatus = ((int)status.StatusCode).ToString(CultureInfo.InvariantCulture);
            response.Headers.GrpcMessage = Uri.EscapeDataString(status.Detail);
            return true;
        }

        bool isJson = context.Request.Path.Value?.StartsWith(JsonPath, StringComparison.Ordinal) == true;
        if (isJson)
        {
            WriteJson(context.Response, EtcdErrors.Of(problem).Status);
        }

        return isJson;
    }

    /// <summary>What the audit log says about a call that was refused; null if it was not, or belongs to another API.</summary>
    public static string? OutcomeOf(HttpContext context)
    {
        if (context.Items.TryGetValue(JsonError, out object? error))
        {
            return OutcomeOf((Status)error!);
        }

        // Once the answer has begun, the status follows it.
        IHeaderDictionary headers = context.Response.Headers;
        IHeaderDictionary? fields = headers.GrpcStatus.Count > 0 ? headers : context.Features.Get<IHttpResponseTrailersFeature>()?.Trailers;
        return fields is not null && int.TryParse(fields.GrpcStatus, CultureInfo.InvariantCulture, out int code) && code != 0
            ? OutcomeOf(new Status((StatusCode)code, Uri.UnescapeDataString(fields.GrpcMessage.ToString()))) : null;
    }

    /// <summary>Writes an error of the JSON API.</summary>
    public static void WriteJson(HttpResponse response, Status status) => WriteJson(response, status, json =>
    {
        json.WriteString("error"u8, status.Detail);
        json.WriteString("message"u8, status.Detail);
        json.WriteNumber("code"u8, (int)status.StatusCode);
    });

    /// <summary>Writes the last line of a stream that fails. It has the fields of etcd's own builds, and <c>code</c> as in Debian's.</summary>
    public static void WriteStreamEnd(HttpResponse response, Status status) => WriteJson(response, status, json =>
    {
        int httpStatus = EtcdErrors.HttpStatus(status.StatusCode);
        json.WriteStartObject("error"u8);
        json.WriteNumber("grpc_code"u8, (int)status.StatusCode);
        json.WriteNumber("http_code"u8, httpStatus);
        json.WriteString("message"u8, status.Detail);
        json.WriteString("http_status"u8, ReasonPhrases.GetReasonPhrase(httpStatus));
        json.WriteNumber("code"u8, (int)status.StatusCode);
        json.WriteEndObject();
    });

    private static void WriteJson(HttpResponse response, Status status, Action<Utf8JsonWriter> writeFields)
    {
        response.HttpContext.Items[JsonError] = status;
        if (!response.HasStarted)
        {
            response.StatusCode = EtcdErrors.HttpStatus(status.StatusCode);
            response.ContentType = MediaTypes.Json;
        }

        using (Utf8JsonWriter json = new(response.BodyWriter, ProblemWriter.Options))
        {
            json.WriteStartObject();
            writeFields(json);
            json.WriteEndObject();
        }

        response.BodyWriter.Write("\n"u8);
    }

    private static string OutcomeOf(Status status) => status.StatusCode == StatusCode.PermissionDenied ? ProblemType.Forbidden.Name
        : status.StatusCode == StatusCode.Unauthenticated || status.Detail == EtcdErrors.WrongPassword().Status.Detail ? ProblemType.Unauthenticated.Name
        : status.Detail;
}
