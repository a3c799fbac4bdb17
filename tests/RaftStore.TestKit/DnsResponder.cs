using System.Buffers.Binary;
using System.Net;
using System.Net.Sockets;
using System.Text;

namespace RaftStore.TestKit;

/// <summary>A DNS server on loopback with the names that a test gives it.</summary>
public sealed class DnsResponder : IDisposable
{
    private readonly Socket _socket = new(AddressFamily.InterNetwork, SocketType.Dgram, ProtocolType.Udp);
    private readonly Dictionary<string, IPAddress[]> _names = new(StringComparer.OrdinalIgnoreCase);
    private readonly Thread _thread;

    public DnsResponder()
    {
        _socket.Bind(new IPEndPoint(IPAddress.Loopback, 0));
        EndPoint = (IPEndPoint)_socket.LocalEndPoint!;
        _thread = new Thread(Serve) { IsBackground = true };
        _thread.Start();
    }

    public IPEndPoint EndPoint { get; }

    /// <summary>Changes each response before it leaves.</summary>
    public Func<byte[], byte[]> Spoil { get; set; } = response => response;

    /// <summary>Sets the addresses of a name; none makes the name unknown.</summary>
    public void Show(string name, params string[] addresses)
    {
        lock (_names)
        {
            _names[name] = [.. addresses.Select(IPAddress.Parse)];
        }
    }

    public void Dispose()
    {
        _socket.Dispose();
        _thread.Join();
    }

    private void Serve()
    {
        byte[] datagram = new byte[2048];
        EndPoint from = new IPEndPoint(IPAddress.Any, 0);
        while (true)
        {
            try
            {
                int length = _socket.ReceiveFrom(datagram, ref from);
                _socket.SendTo(Spoil(Respond(datagram.AsSpan(0, length))), from);
            }
            catch (Exception e) when (e is SocketException or ObjectDisposedException)
            {
                return;
            }
        }
    }

    private byte[] Respond(ReadOnlySpan<byte> query)
    {
        List<string> labels = [];
        int offset = 12;
        while (query[offset] != 0)
        {
            labels.Add(Encoding.ASCII.GetString(query.Slice(offset + 1, query[offset])));
            offset += 1 + query[offset];
        }

        ushort type = BinaryPrimitives.ReadUInt16BigEndian(query[(offset + 1)..]);
        int end = offset + 5;
        IPAddress[] all;
        lock (_names)
        {
            all = _names.GetValueOrDefault(string.Join('.', labels), []);
        }

        IPAddress[] matching =
        [
            .. all.Where(address =>
                address.AddressFamily == (type == 1 ? AddressFamily.InterNetwork : AddressFamily.InterNetworkV6)
            ),
        ];
        List<byte> response =
        [
            query[0],
            query[1],
            0x81,
            (byte)(all.Length == 0 ? 0x83 : 0x80),
            0,
            1,
            0,
            (byte)matching.Length,
            0,
            0,
            0,
            0,
            .. query[12..end],
        ];
        foreach (IPAddress address in matching)
        {
            byte[] bytes = address.GetAddressBytes();
            response.AddRange([
                0xC0,
                12,
                (byte)(type >> 8),
                (byte)type,
                0,
                1,
                0,
                0,
                0,
                0,
                0,
                (byte)bytes.Length,
                .. bytes,
            ]);
        }

        return [.. response];
    }
}
