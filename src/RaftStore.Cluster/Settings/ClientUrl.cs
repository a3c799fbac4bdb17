namespace RaftStore.Cluster.Settings;

/// <summary>Where a node serves clients: <c>http://HOST:PORT</c> or <c>https://HOST:PORT</c>.</summary>
internal readonly record struct ClientUrl(HostPort Endpoint, bool IsTls)
{
    private const string Plain = "http://";
    private const string Tls = "https://";

    /// <summary>Reads a URL, with an optional slash at the end.</summary>
    public static bool TryParse(string text, out ClientUrl url)
    {
        bool isTls = text.StartsWith(Tls, StringComparison.OrdinalIgnoreCase);
        string scheme = isTls ? Tls : Plain;
        url = default;
        if (
            !text.StartsWith(scheme, StringComparison.OrdinalIgnoreCase)
            || !HostPort.TryParse(text[scheme.Length..].TrimEnd('/'), out HostPort endpoint)
        )
        {
            return false;
        }

        url = new ClientUrl(endpoint, isTls);
        return true;
    }

    /// <inheritdoc/>
    public override string ToString() => (IsTls ? Tls : Plain) + Endpoint;
}
