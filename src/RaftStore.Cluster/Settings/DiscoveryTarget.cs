using System.Net;
using System.Text;

namespace RaftStore.Cluster.Settings;

/// <summary>
/// The value of <c>--discover</c>: <c>dns://NAME:PORT</c>, optionally with <c>?server=ADDRESS:PORT</c>.
/// </summary>
/// <param name="Name">The DNS name that lists the addresses of all nodes.</param>
/// <param name="Port">The peer port of all nodes.</param>
/// <param name="Server">The DNS server to ask; null for the system's resolver.</param>
internal sealed record DiscoveryTarget(string Name, int Port, IPEndPoint? Server)
{
    private const string Scheme = "dns://";
    private const string ServerParameter = "server=";

    /// <summary>Parses a value.</summary>
    /// <returns>Null if the text is malformed.</returns>
    public static DiscoveryTarget? TryParse(string text)
    {
        if (!text.StartsWith(Scheme, StringComparison.OrdinalIgnoreCase))
        {
            return null;
        }

        string[] parts = text[Scheme.Length..].Split('?', 2);
        if (
            !HostPort.TryParse(parts[0].TrimEnd('/'), out HostPort target)
            || target.Port == 0
            || target.Address is not null
            || !IsName(target.Host)
        )
        {
            return null;
        }

        if (parts.Length == 1)
        {
            return new DiscoveryTarget(target.Host, target.Port, Server: null);
        }

        bool hasServer =
            parts[1].StartsWith(ServerParameter, StringComparison.Ordinal)
            && HostPort.TryParse(parts[1][ServerParameter.Length..], out HostPort server)
            && server.Address is not null
            && server.Port != 0;
        return hasServer
            ? new DiscoveryTarget(target.Host, target.Port, IPEndPoint.Parse(parts[1][ServerParameter.Length..]))
            : null;
    }

    /// <summary>The target in the format of <c>--discover</c>.</summary>
    public override string ToString() =>
        $"{Scheme}{Name}:{Port}{(Server is null ? "" : $"?{ServerParameter}{Server}")}";

    /// <summary>True if the host is a valid DNS name (RFC 1035, section 2.3.4).</summary>
    private static bool IsName(string host) =>
        host.Length is > 0 and <= 253
        && Ascii.IsValid(host)
        && host.TrimEnd('.').Split('.').All(label => label.Length is >= 1 and <= 63);
}
