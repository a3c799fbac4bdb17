using System.Text.Json;
using RaftStore.Kv.Commands;
using RaftStore.Server.Middleware;
using RaftStore.Services.Errors;
using RaftStore.Services.Keys;

namespace RaftStore.Server.Api.Http;

/// <summary><c>POST /v1/compact</c>: drops the history before a revision.</summary>
internal sealed class CompactEndpoint(KvService store, BodyReader bodies, CommonHeaders common)
{
    /// <summary>Answers a request.</summary>
    public async ValueTask<Problem?> HandleAsync(HttpContext context, ApiRequest request)
    {
        QueryReader query = new(request.Target.Query);
        if (query.Next())
        {
            return KvParameterNames.Unknown(query.Name);
        }

        using BodyBuffer body = bodies.NewBuffer();
        if (await bodies.ReadJsonAsync(context, request.Route, body) is { } unread)
        {
            return unread;
        }

        if (!TryParse(body.Bytes.Span, out long revision))
        {
            return new Problem(ProblemType.InvalidRequest, "The body must be {\"revision\":N}, where N is a whole number.");
        }

        ChangeOutcome outcome = await store.WriteAsync(request.Call, new CompactCommand(revision));
        if (outcome.Problem is { } refused)
        {
            return refused;
        }

        common.Apply(context.Response, outcome.Result.Revision);
        WriteResponse(context.Response, outcome.Result.Revision, revision);
        return null;
    }

    /// <summary>Writes the response to a request that has compacted.</summary>
    public static void WriteResponse(HttpResponse response, long revision, long compactedRevision)
    {
        ShortJson body = default;
        body.Append("{\"revision\":"u8);
        body.Append(revision);
        body.Append(",\"compactedRevision\":"u8);
        body.Append(compactedRevision);
        body.Append("}"u8);
        WholeBody.Write(response, MediaTypes.Json, body.Written);
    }

    private static bool TryParse(ReadOnlySpan<byte> body, out long revision)
    {
        revision = 0;
        Utf8JsonReader json = new(body);
        try
        {
            return json.Read() && json.TokenType == JsonTokenType.StartObject
                && json.Read() && json.TokenType == JsonTokenType.PropertyName && json.ValueTextEquals("revision"u8)
                && json.Read() && json.TokenType == JsonTokenType.Number && json.TryGetInt64(out revision) && revision >= 0
                && json.Read() && json.TokenType == JsonTokenType.EndObject
                && !json.Read();
        }
        catch (Exception exception) when (exception is JsonException or InvalidOperationException)
        {
            return false;
        }
    }
}
