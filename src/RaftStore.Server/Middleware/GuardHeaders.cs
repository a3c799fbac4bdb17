using System.Globalization;
using Microsoft.Extensions.Primitives;
using RaftStore.Kv.Commands;
using RaftStore.Kv.Tables;
using RaftStore.Server.Api.Http;
using RaftStore.Services.Auth;
using RaftStore.Services.Errors;

namespace RaftStore.Server.Middleware;

/// <summary>Reads the headers that make any write safe to repeat, or bind it to a lock: <c>Idempotency-Key</c>,
/// <c>RaftStore-Session-Ack</c> and <c>RaftStore-Fence</c>.</summary>
internal static class GuardHeaders
{
    private const string OnceHeader = "Idempotency-Key";
    private const string FenceHeader = "RaftStore-Fence";
    private const string AckHeader = "RaftStore-Session-Ack";

    /// <summary>Parses them.</summary>
    /// <param name="guard">Null if there are none.</param>
    /// <returns>What is wrong with them, or null.</returns>
    public static Problem? Parse(HttpRequest request, ApiRoute route, out WriteGuard? guard)
    {
        guard = null;
        IHeaderDictionary headers = request.Headers;
        bool hasKey = headers.TryGetValue(OnceHeader, out StringValues key);
        bool hasFence = headers.TryGetValue(FenceHeader, out StringValues fence);
        bool hasAck = headers.TryGetValue(AckHeader, out StringValues ack);
        if (!hasKey && !hasFence && !hasAck)
        {
            return null;
        }

        if (!ProblemWriter.IsWrite(request.Method) || (route.Permission & (RequiredPermission.Keys | RequiredPermission.Authenticated | RequiredPermission.Settings)) == RequiredPermission.None)
        {
            string header = hasKey ? OnceHeader : hasFence ? FenceHeader : AckHeader;
            return new Problem(ProblemType.InvalidRequest, $"The header {header} only applies to writes of the store. Leave it out.");
        }

        if (hasKey && !IdempotentCommand.IsKey(key.ToString()))
        {
            return new Problem(ProblemType.InvalidRequest, $"{OnceHeader} must have 1 to {IdempotentCommand.MaxKeyLength} visible ASCII characters and no space.");
        }

        long acknowledged = 0;
        if (hasAck && !(long.TryParse(ack.ToString(), NumberStyles.None, CultureInfo.InvariantCulture, out acknowledged)
            && acknowledged < SessionKey.Parse(key.ToString())?.Sequence))
        {
            return new Problem(ProblemType.InvalidRequest,
                $"{AckHeader} must be a sequence number below that of the request's {OnceHeader}, which must be SESSION.SEQUENCE, as in 42.7.");
        }

        long token = 0;
        string? name = hasFence ? ParseFence(fence.ToString(), out token) : null;
        guard = new WriteGuard(hasKey ? key.ToString() : null, acknowledged, name, token);
        return hasFence && name is null
            ? new Problem(ProblemType.InvalidRequest, $"{FenceHeader} must be NAME=TOKEN: a lock's name, percent-encoded, and the token that you got with it.")
            : null;
    }

    /// <summary>Whether a write may be sent again with the same key.</summary>
    public static bool IsRepeatable(HttpRequest request) => request.Headers.ContainsKey(OnceHeader);

    private static string? ParseFence(string text, out long token)
    {
        int equals = text.LastIndexOf('=');
        token = 0;
        return equals > 0 && long.TryParse(text.AsSpan(equals + 1), NumberStyles.None, CultureInfo.InvariantCulture, out token) && token > 0
            && LockNames.TryDecode(text.AsSpan(0, equals), out string name)
            ? name : null;
    }
}
