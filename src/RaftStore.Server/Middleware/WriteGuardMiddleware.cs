using Microsoft.Extensions.Primitives;
using RaftStore.Contracts;
using RaftStore.Kv;
using RaftStore.Server.Requests;
using RaftStore.Server.Responses;
using static RaftStore.Server.Requests.WriteGuardHeaders;

namespace RaftStore.Server.Middleware;

/// <summary>Parses a write's idempotency key, fence and message into <see cref="ApiRequest.Guard"/>.</summary>
internal sealed class WriteGuardMiddleware(RequestDelegate next)
{
    /// <summary>
    /// True if a request may have the idempotency and fencing headers. Idempotency and fencing headers are allowed on
    /// writes to the store, but not on changes to members or accounts.
    /// </summary>
    public static bool AppliesTo(string method, RequiredPermission permission) =>
        ProblemWriter.IsWrite(method)
        && (permission & (RequiredPermission.Keys | RequiredPermission.Authenticated | RequiredPermission.Settings))
            != RequiredPermission.None;

    /// <summary>Passes the request on, unless one of those headers is wrong.</summary>
    public Task InvokeAsync(HttpContext context)
    {
        ApiRequest request = ApiRequest.Of(context);
        request.Problem = Parse(context.Request, request);
        return request.Problem is null ? next(context) : Task.CompletedTask;
    }

    private static Problem? Parse(HttpRequest http, ApiRequest request)
    {
        IHeaderDictionary headers = http.Headers;
        bool hasKey = headers.TryGetValue(KeyHeader, out StringValues key);
        bool hasFence = headers.TryGetValue(FenceHeader, out StringValues fence);
        bool hasAck = headers.TryGetValue(AckHeader, out StringValues ack);
        bool hasMessage = headers.TryGetValue(MessageHeader, out StringValues encoded);
        if (!hasKey && !hasFence && !hasAck && !hasMessage)
        {
            return null;
        }

        if (!AppliesTo(http.Method, request.Permission))
        {
            string header = new[] { KeyHeader, FenceHeader, AckHeader, MessageHeader }.First(headers.ContainsKey);
            return new Problem(
                ProblemType.InvalidRequest,
                $"The header {header} only applies to writes of the store. Leave it out."
            );
        }

        if (hasKey && !Idempotency.IsKey(key.ToString()))
        {
            return new Problem(
                ProblemType.InvalidRequest,
                $"{KeyHeader} must have 1 to {Idempotency.MaxKeyLength} visible ASCII characters and no space."
            );
        }

        long acknowledged = 0;
        if (hasAck && !TryParseAck(ack.ToString(), key.ToString(), out acknowledged))
        {
            return new Problem(
                ProblemType.InvalidRequest,
                $"{AckHeader} must be a sequence number below that of the request's {KeyHeader}, which must be SESSION.SEQUENCE, as in 42.7."
            );
        }

        // A percent sign that begins no escape stays as it is.
        string message = Uri.UnescapeDataString(encoded.ToString());
        if (Encoding.UTF8.GetByteCount(message) > ChangeNote.MaxMessageBytes)
        {
            return new Problem(
                ProblemType.InvalidRequest,
                $"A message may have {ChangeNote.MaxMessageBytes} bytes. Shorten it."
            );
        }

        long token = 0;
        string? name = hasFence ? ParseFence(fence.ToString(), out token) : null;
        request.Guard = new WriteGuard(
            hasKey ? key.ToString() : null,
            acknowledged,
            name,
            token,
            message.Length > 0 ? message : null
        );
        return hasFence && name is null
            ? new Problem(
                ProblemType.InvalidRequest,
                $"{FenceHeader} must be NAME=TOKEN: a lock's name, percent-encoded, and the token that you got with it."
            )
            : null;
    }

    private static bool TryParseAck(string text, string key, out long acknowledged) =>
        Digits.TryParse(text, out acknowledged)
        && SessionKey.Parse(key) is { } session
        && acknowledged < session.Sequence;

    private static string? ParseFence(string text, out long token)
    {
        int equals = text.LastIndexOf('=');
        token = 0;
        return
            equals > 0
            && Digits.TryParse(text.AsSpan(equals + 1), out token)
            && token > 0
            && LockNames.TryDecode(text.AsSpan(0, equals), out string name)
            ? name
            : null;
    }
}
