using RaftStore.Server.Middleware;
using RaftStore.Services.Errors;

namespace RaftStore.Server.Api.Http.Leases;

/// <summary>The query of a request that shows leases.</summary>
/// <param name="IsStale"><c>consistency=stale</c>.</param>
/// <param name="WantsKeys"><c>keys=true</c>.</param>
/// <param name="Utf8"><c>encoding=utf8</c>.</param>
internal readonly record struct LeaseQuery(bool IsStale, bool WantsKeys, bool Utf8)
{
    /// <summary>Parses a query.</summary>
    /// <param name="isOne">True for a request that shows one lease, which can also show its keys.</param>
    /// <returns>What is wrong with it, or null.</returns>
    public static Problem? Parse(RequestTarget target, bool isOne, out LeaseQuery parsed)
    {
        parsed = default;
        QueryReader query = new(target.Query);
        while (query.Next())
        {
            switch (query.Name)
            {
                case "consistency" when query.Value is "stale" or "linearizable":
                    parsed = parsed with { IsStale = query.Value is "stale" };
                    break;
                case "keys" when isOne && (!query.HasValue || query.Value is "true" or "false"):
                    parsed = parsed with { WantsKeys = query.Value is not "false" };
                    break;
                case "encoding" when isOne && query.Value is "utf8" or "base64":
                    parsed = parsed with { Utf8 = query.Value is "utf8" };
                    break;
                case "consistency":
                    return new Problem(ProblemType.InvalidParameter, "'consistency' must be linearizable or stale.");
                case "keys" when isOne:
                    return new Problem(ProblemType.InvalidParameter, "'keys' must be true or false.");
                case "encoding" when isOne:
                    return new Problem(ProblemType.InvalidParameter, "'encoding' must be utf8 or base64.");
                default:
                    return KvParameterNames.Unknown(query.Name);
            }
        }

        return null;
    }
}
