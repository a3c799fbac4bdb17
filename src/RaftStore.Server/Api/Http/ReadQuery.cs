using RaftStore.Server.Middleware;

namespace RaftStore.Server.Api.Http;

/// <summary>The query parameters for reading leases, a lock or the settings.</summary>
/// <param name="IsStale">True if the query has <c>consistency=stale</c>.</param>
/// <param name="WantsKeys">True if the query has <c>keys=true</c>.</param>
/// <param name="Utf8">True if the query has <c>encoding=utf8</c>.</param>
/// <param name="Limit">The <c>limit</c> parameter; null if not given.</param>
internal readonly record struct ReadQuery(bool IsStale, bool WantsKeys, bool Utf8, int? Limit)
{
    /// <summary>Parses a query.</summary>
    /// <param name="showsKeys">True if the response can include keys, for example the keys attached to a lease.</param>
    /// <param name="hasList">True if the response contains a list, so the <c>limit</c> parameter is allowed.</param>
    /// <returns>The error, or null.</returns>
    public static Problem? Parse(RequestTarget target, bool showsKeys, out ReadQuery parsed, bool hasList = false)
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
                case "keys" when showsKeys && (!query.HasValue || query.Value is "true" or "false"):
                    parsed = parsed with { WantsKeys = query.Value is not "false" };
                    break;
                case "encoding" when showsKeys && query.Value is "utf8" or "base64":
                    parsed = parsed with { Utf8 = query.Value is "utf8" };
                    break;
                case "limit" when hasList && int.TryParse(query.Value, NumberStyles.None, CultureInfo.InvariantCulture, out int limit) && limit > 0:
                    parsed = parsed with { Limit = limit };
                    break;
                case "limit" when hasList:
                    return new Problem(ProblemType.InvalidParameter, "'limit' must be a whole number above 0.");
                case "consistency":
                    return new Problem(ProblemType.InvalidParameter, "'consistency' must be linearizable or stale.");
                case "keys" when showsKeys:
                    return new Problem(ProblemType.InvalidParameter, "'keys' must be true or false.");
                case "encoding" when showsKeys:
                    return new Problem(ProblemType.InvalidParameter, "'encoding' must be utf8 or base64.");
                default:
                    return QueryReader.Unknown(query.Name);
            }
        }

        return null;
    }
}
