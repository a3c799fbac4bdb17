using System.Diagnostics.CodeAnalysis;
using System.Net.Security;
using System.Net.Sockets;
using System.Runtime.CompilerServices;
using System.Text;

namespace RaftStore.Client;

/// <summary>Renews overdue leases while the thread pool is starved. The HTTP handler needs the pool even for a synchronous request, so this class sends
/// HTTP/1.1 itself, on its own thread and over a blocking socket.</summary>
/// <remarks>Only the <see cref="LeaseKeeper"/>'s thread calls <see cref="Check"/>. One round of renewals runs at a time, and it asks one node.</remarks>
[SuppressMessage("Design", "CA1001", Justification = "Each round disposes of its socket.")]
internal sealed class BlockingRenewer(ClientContext context, RequestRunner runner)
{
    /// <summary>The longest header section or body to read. A renewal's response has a few hundred bytes.</summary>
    private const int MaxPartBytes = 16 << 10;

    private volatile Socket? _socket;
    private long _limitTicks;
    private NodeEndpoint? _node;

    /// <summary>Starts a round if a renewal is overdue because of the pool. Ends a round that has timed out.</summary>
    public void Check(IEnumerable<HeldLease> leases)
    {
        if (_socket is { } running)
        {
            // A blocking connect has no timeout, but ends when its socket is closed.
            if (context.Now.Ticks >= Volatile.Read(ref _limitTicks))
            {
                running.Dispose();
            }
        }
        else if (context is { Pool.IsSlow: true, Options.ConfigureHandler: null } && leases.Where(lease => lease.IsOverdue).ToArray() is [_, ..] overdue)
        {
            // With ConfigureHandler, the application decides how requests reach the nodes, and a direct connection would bypass that.
            Extend();
            try
            {
                _socket = new Socket(SocketType.Stream, ProtocolType.Tcp) { NoDelay = true, ReceiveTimeout = (int)context.Options.Timeout.TotalMilliseconds };
                ClientRuntime.StartThread("raftstore-renewals", () => Run(overdue));
            }
            catch (Exception e) when (e is SocketException or OutOfMemoryException)
            {
                // An overloaded process may have no descriptor or thread left. An exception on this thread would end the process.
                _socket?.Dispose();
                _socket = null;
            }
        }
    }

    /// <summary>The options have no public way to be copied, and all of them must apply.</summary>
    [UnsafeAccessor(UnsafeAccessorKind.Method, Name = "MemberwiseClone")]
    private static extern object Copy(object original);

    /// <summary>Reads a response's status line and headers, and skips its body.</summary>
    /// <returns>The status, or 0 if the response is not from a node; and whether the connection can take another request.</returns>
    private static (int Status, bool IsReusable) ReadResponse(Stream input)
    {
        StringBuilder head = new();
        while (head.Length < 4 || head[^1] != '\n' || head[^3] != '\n')
        {
            head.Append(input.ReadByte() is >= 0 and var next && head.Length < MaxPartBytes ? (char)next : throw new EndOfStreamException());
        }

        string[] lines = head.ToString().Split("\r\n");
        int status = Header(ApiResponse.ClusterHeader) is null ? 0 : int.Parse(lines[0].Split(' ')[1], CultureInfo.InvariantCulture);
        bool hasLength = int.TryParse(Header("Content-Length"), CultureInfo.InvariantCulture, out int length) && length <= MaxPartBytes;
        input.ReadExactly(new byte[hasLength ? length : 0]);
        return (status, hasLength);

        string? Header(string name) => Array.Find(lines, line => line.StartsWith(name + ":", StringComparison.OrdinalIgnoreCase))?[(name.Length + 1)..];
    }

    private void Extend() => Volatile.Write(ref _limitTicks, (context.Now + context.Options.AttemptTimeout).Ticks);

    private void Run(HeldLease[] leases)
    {
        NodeEndpoint node = _node ??= runner.Endpoints.First(LeaseClient.KeepAlive(leases[0].Id));
        try
        {
            using Socket socket = _socket!;
            using Stream stream = Connect(socket, node.Address);
            Renew(leases, stream, node.Address);
            context.WarnIfStarved();
        }
        catch (Exception e)
        {
            // Nothing may escape from this thread. The next round asks the next node.
            NodeEndpoint[] nodes = [.. runner.Endpoints.All.Where(other => other.IsVerified)];
            _node = nodes[(Array.IndexOf(nodes, node) + 1) % nodes.Length];
            ClientLog.BackgroundFailed(context.Log, "keepalive", e);
        }
        finally
        {
            _socket = null;
        }
    }

    private Stream Connect(Socket socket, Uri address)
    {
        socket.Connect(address.IdnHost, address.Port);
        NetworkStream plain = new(socket);
        if (address.Scheme != Uri.UriSchemeHttps)
        {
            return plain;
        }

        var options = (SslClientAuthenticationOptions)Copy(PemFiles.Of(context.Options.Tls)?.Current(context.Log) ?? context.Options.Tls ?? new());
        options.TargetHost = address.IdnHost;
        options.ApplicationProtocols = [SslApplicationProtocol.Http11];
        SslStream secure = new(plain);
        secure.AuthenticateAsClient(options);
        return secure;
    }

    private void Renew(HeldLease[] leases, Stream stream, Uri address)
    {
        (string? authorization, string? cluster) = runner.Identity;
        string headers = $"Host: {address.Authority}\r\nContent-Length: 0\r\n"
            + (cluster is not null ? $"{ApiResponse.ClusterHeader}: {cluster}\r\n" : "")
            + (authorization is not null ? $"Authorization: {authorization}\r\n" : "");
        foreach (HeldLease lease in leases)
        {
            Extend();
            TimeSpan sentAt = context.Now;
            stream.Write(Encoding.ASCII.GetBytes($"POST {LeaseClient.KeepAlive(lease.Id).Target} HTTP/1.1\r\n{headers}\r\n"));
            (int status, bool isReusable) = ReadResponse(stream);
            switch (status)
            {
                case 200:
                    lease.Renewed(sentAt);
                    break;
                case 404:
                    lease.Lose(HeldLease.Gone);
                    break;
                case not 403:
                    // Only a missing permission concerns one lease alone.
                    throw new IOException(FormattableString.Invariant($"{address.Authority} returned {status}."));
            }

            if (!isReusable)
            {
                return;
            }
        }
    }
}
