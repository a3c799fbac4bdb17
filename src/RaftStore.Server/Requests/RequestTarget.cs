namespace RaftStore.Server.Requests;

/// <summary>
/// The raw request target, split at <c>?</c>. The decoded path is not used, because Kestrel removes dot segments and
/// can decode two different keys to the same text.
/// </summary>
internal readonly struct RequestTarget(string raw, int pathStart, int queryMark)
{
    private const string KeyPrefix = "/v1/kv/";

    /// <summary>The path, not decoded.</summary>
    public ReadOnlySpan<char> Path => raw.AsSpan(pathStart, queryMark - pathStart);

    /// <summary>Whether the path contains a key.</summary>
    public bool HasKey => Path.StartsWith(KeyPrefix, StringComparison.Ordinal);

    /// <summary>The key in the path, not decoded.</summary>
    public ReadOnlySpan<char> EncodedKey => Path[KeyPrefix.Length..];

    /// <summary>What follows <c>?</c>, not decoded; may be empty.</summary>
    public ReadOnlySpan<char> Query => queryMark < raw.Length ? raw.AsSpan(queryMark + 1) : default;

    /// <summary>Path and query, for a redirect.</summary>
    public string PathAndQuery => raw[pathStart..];

    /// <summary>
    /// Splits a raw target. If the target is an absolute URL (<c>http://host/path</c>), the scheme and the host are
    /// skipped. The server has already checked an absolute URL against the <c>Host</c> header.
    /// </summary>
    public static RequestTarget Parse(string rawTarget)
    {
        int pathStart = 0;
        if (rawTarget.Length > 0 && rawTarget[0] != '/')
        {
            int authority = rawTarget.IndexOf("://", StringComparison.Ordinal);
            int slash = authority < 0 ? -1 : rawTarget.AsSpan(authority + 3).IndexOfAny('/', '?');
            pathStart = slash < 0 ? rawTarget.Length : authority + 3 + slash;
        }

        int mark = rawTarget.AsSpan(pathStart).IndexOf('?');
        return new RequestTarget(rawTarget, pathStart, mark < 0 ? rawTarget.Length : pathStart + mark);
    }

    /// <summary>
    /// True if the path has a segment <c>.</c> or <c>..</c>; dots and slashes may be percent-encoded. Clients and
    /// proxies remove dot segments, so a path that contains one could end up addressing a different key.
    /// </summary>
    public static bool HasDotSegment(ReadOnlySpan<char> path)
    {
        if (!path.ContainsAny('.', '%'))
        {
            return false;
        }

        // The number of dots in the current path segment; -1 if the segment contains anything other than dots.
        int dots = 0;
        for (int i = 0; i < path.Length; i++)
        {
            char symbol = path[i];
            if (symbol == '%' && i + 2 < path.Length && path[i + 1] == '2')
            {
                char decoded = path[i + 2] switch
                {
                    'e' or 'E' => '.',
                    'f' or 'F' => '/',
                    _ => '%',
                };
                i += decoded == '%' ? 0 : 2;
                symbol = decoded;
            }

            if (symbol == '/')
            {
                if (dots is 1 or 2)
                {
                    return true;
                }

                dots = 0;
            }
            else
            {
                dots = symbol == '.' && dots >= 0 ? dots + 1 : -1;
            }
        }

        return dots is 1 or 2;
    }
}
