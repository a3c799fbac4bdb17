using System.Globalization;
using System.Text;

namespace RaftStore.Cluster.Transport;

/// <summary>
/// Responds to HTTP clients that use the peer port by mistake, so that they get an explanation instead of a closed
/// connection.
/// </summary>
internal static class MisdirectedHttpResponder
{
    // The lengths of GET and OPTIONS.
    private const int MinMethodLength = 3;
    private const int MaxMethodLength = 7;

    /// <summary>
    /// How many bytes of a request to read before the connection is closed. If a connection is closed with unread
    /// request data, the client may never receive the response.
    /// </summary>
    private const int MaxDrainedBytes = 64 << 10;

    private static readonly byte[] Response = Format();

    /// <summary>Whether a connection begins like an HTTP request: with a method and a space.</summary>
    public static bool IsRequestStart(ReadOnlySpan<byte> bytes)
    {
        int space = bytes.IndexOf((byte)' ');
        return space is >= MinMethodLength and <= MaxMethodLength
            && !bytes[..space].ContainsAnyExceptInRange((byte)'A', (byte)'Z');
    }

    /// <summary>Tells the client that this is the wrong port.</summary>
    /// <param name="deadlineMs">When to give up, as <see cref="Environment.TickCount64"/>.</param>
    public static void Refuse(PeerSocket socket, long deadlineMs)
    {
        socket.SendAll(Response, (int)Math.Max(1, deadlineMs - Environment.TickCount64));
        Span<byte> rest = stackalloc byte[4 << 10];
        int drained = 0;
        while (drained < MaxDrainedBytes)
        {
            long leftMs = deadlineMs - Environment.TickCount64;
            if (leftMs <= 0)
            {
                return;
            }

            int count = socket.Receive(rest, (int)leftMs);
            if (count <= 0)
            {
                return;
            }

            drained += count;
        }
    }

    private static byte[] Format()
    {
        byte[] body = Encoding.ASCII.GetBytes(
            """
            {"type":"urn:raftstore:error:invalid-request","title":"The request is malformed","status":400,
            "detail":"This port is for the other nodes of the cluster. Clients use the node's --listen address, such as http://127.0.0.1:7400.",
            "outcome":"not-applied"}
            """.ReplaceLineEndings("")
        );
        string head = string.Create(
            CultureInfo.InvariantCulture,
            $"HTTP/1.1 400 Bad Request\r\nContent-Type: application/problem+json\r\nContent-Length: {body.Length}\r\nConnection: close\r\n\r\n"
        );
        return [.. Encoding.ASCII.GetBytes(head), .. body];
    }
}
