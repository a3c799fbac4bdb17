using System.Collections.Frozen;
using System.Net;
using RaftStore.Server.Connections;

namespace RaftStore.Server.Checks;

/// <summary>
/// Prevents DNS rebinding, in which a web page points its own host name at this node. Only HTTP/1.1 without TLS is
/// vulnerable to DNS rebinding. With TLS, the browser rejects this node's certificate, and browsers use HTTP/2 only
/// over TLS. The filter ignores ports and trailing dots.
/// </summary>
internal sealed class HostFilter
{
    private readonly FrozenSet<string>.AlternateLookup<ReadOnlySpan<char>> _hosts;
    private readonly bool _allowsAny;

    /// <summary>
    /// Allows <c>localhost</c>, the hosts of <c>--listen</c> and <c>--advertise</c>, and <c>--allowed-hosts</c>.
    /// </summary>
    public HostFilter(ServerSettings settings)
    {
        HashSet<string> hosts = new(StringComparer.OrdinalIgnoreCase) { "localhost" };
        foreach (string url in settings.Listen.Append(settings.Advertise))
        {
            if (
                ClientUrl.TryParse(url, out ClientUrl address) && address.Endpoint is { IsEveryAddress: false } endpoint
            )
            {
                hosts.Add(endpoint.Host);
            }
        }

        foreach (string host in settings.AllowedHosts)
        {
            hosts.Add(host.Trim('[', ']'));
        }

        _allowsAny = hosts.Contains("*");
        _hosts = hosts
            .Select(host => host.TrimEnd('.'))
            .ToFrozenSet(StringComparer.OrdinalIgnoreCase)
            .GetAlternateLookup<ReadOnlySpan<char>>();
    }

    /// <summary>True if a request may be served.</summary>
    public bool Allows(HttpContext context) =>
        HttpProtocol.IsHttp2(context.Request.Protocol)
        || Allows(context.Request.Headers.Host)
        || Http2Detection.IsTls(context);

    /// <summary>True if the Host header is missing, an IP address, or one of this node's names.</summary>
    public bool Allows(string? header)
    {
        ReadOnlySpan<char> host = WithoutPort(header);
        return _allowsAny
            || string.IsNullOrEmpty(header)
            || _hosts.Contains(host.TrimEnd('.'))
            || IPAddress.IsValid(host);
    }

    private static ReadOnlySpan<char> WithoutPort(ReadOnlySpan<char> header)
    {
        if (header.StartsWith("["))
        {
            int close = header.IndexOf(']');
            return close < 0 ? default : header[1..close];
        }

        int colon = header.IndexOf(':');
        return colon < 0 ? header : header[..colon];
    }
}
