namespace RaftStore.Server.Requests;

/// <summary>
/// Recognizes the requests of Consul's clients. Consul also has <c>/v1/kv</c>, but with other responses, and its
/// clients take a 404 or a response that they do not understand for a missing key. A plain request from most clients
/// looks like any other, and is served.
/// </summary>
internal static class ConsulRequests
{
    /// <summary>The error's text. It must stay below 80 characters: see <see cref="NeedsPlainText"/>.</summary>
    public const string Explanation = "RaftStore does not serve Consul's API. See docs/from-consul-or-zookeeper.md.";

    /// <summary>The error for a recognized request.</summary>
    public static readonly Problem Refusal = new(ProblemType.InvalidRequest, Explanation);

    /// <summary>
    /// True for a path that only Consul has, and for a request for a key from npm's <c>consul</c> or with a Consul
    /// token.
    /// </summary>
    public static bool Includes(HttpRequest request, RequestTarget target)
    {
        if (target.HasKey)
        {
            return NeedsPlainText(request) || request.Headers.ContainsKey("X-Consul-Token");
        }

        ReadOnlySpan<char> path = target.Path.StartsWith("/v1/", StringComparison.Ordinal) ? target.Path[4..] : default;
        int slash = path.IndexOf('/');
        ReadOnlySpan<char> firstSegment = slash < 0 ? path : path[..slash];
        return path is "status/leader" or "status/peers"
            || firstSegment
                is "acl"
                    or "agent"
                    or "catalog"
                    or "config"
                    or "connect"
                    or "coordinate"
                    or "event"
                    or "health"
                    or "operator"
                    or "query"
                    or "session";
    }

    /// <summary>True for the name of a query parameter of Consul's <c>/v1/kv</c>.</summary>
    public static bool HasParameter(ReadOnlySpan<char> name) =>
        name
            is "recurse"
                or "raw"
                or "keys"
                or "separator"
                or "cas"
                or "flags"
                or "acquire"
                or "release"
                or "index"
                or "stale"
                or "consistent"
                or "dc"
                or "ns"
                or "partition";

    /// <summary>
    /// True for <c>papi</c>, the HTTP library of npm's <c>consul</c>. It shows an error only if that is plain text
    /// below 80 characters.
    /// </summary>
    public static bool NeedsPlainText(HttpRequest request) =>
        request.Headers.UserAgent.ToString().StartsWith("papi/", StringComparison.Ordinal);
}
