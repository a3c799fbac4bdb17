using System.Net;
using RaftStore.Contracts;

namespace RaftStore.Cluster.Settings;

/// <summary>A host and a port, as written in the settings.</summary>
/// <param name="Host">A name, or an IP address without brackets.</param>
/// <param name="Port">The port; 0 means any free port.</param>
internal readonly record struct HostPort(string Host, int Port)
{
    /// <summary>The longest name in DNS, with its final dot (RFC 1035).</summary>
    private const int MaxHostLength = 254;

    /// <summary><see cref="Host"/> as an IP address, or null if it is a name.</summary>
    public IPAddress? Address => IPAddress.TryParse(Host, out IPAddress? address) ? address : null;

    /// <summary>True if only this machine can reach the host.</summary>
    public bool IsLoopback => IsLocalhost || (Address is { } address && IPAddress.IsLoopback(address));

    /// <summary>True if the host is a wildcard address, such as 0.0.0.0.</summary>
    public bool IsEveryAddress =>
        Address is { } address && (address.Equals(IPAddress.Any) || address.Equals(IPAddress.IPv6Any));

    /// <summary>True if a socket can be bound to the host without a DNS lookup.</summary>
    public bool IsBindable => IsLocalhost || Address is not null;

    private bool IsLocalhost => Host.Equals("localhost", StringComparison.OrdinalIgnoreCase);

    /// <summary>Reads <c>host:port</c> or <c>[IPv6]:port</c>.</summary>
    public static bool TryParse(string text, out HostPort endpoint)
    {
        endpoint = default;
        int colon = text.LastIndexOf(':');
        if (colon <= 0 || !Digits.TryParse(text.AsSpan(colon + 1), out ushort port))
        {
            return false;
        }

        string host = text[..colon];
        if (host[0] == '[')
        {
            if (host[^1] != ']' || !IPAddress.TryParse(host.AsSpan(1, host.Length - 2), out IPAddress? address))
            {
                return false;
            }

            endpoint = new HostPort(address.ToString(), port);
            return true;
        }

        if (host.Length > MaxHostLength || Uri.CheckHostName(host) is not (UriHostNameType.Dns or UriHostNameType.IPv4))
        {
            return false;
        }

        endpoint = new HostPort(host.ToLowerInvariant(), port);
        return true;
    }

    /// <summary><c>host:port</c>, with brackets around an IPv6 address.</summary>
    public override string ToString() => Host.Contains(':') ? $"[{Host}]:{Port}" : $"{Host}:{Port}";
}
