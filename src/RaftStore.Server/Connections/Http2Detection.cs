using System.Security.Cryptography.X509Certificates;
using Microsoft.AspNetCore.Connections;
using Microsoft.AspNetCore.Http.Features;
using Microsoft.AspNetCore.Server.Kestrel.Core.Features;

namespace RaftStore.Server.Connections;

/// <summary>
/// Lets HTTP/1.1 and HTTP/2 share a port without TLS. Kestrel learns the protocol from TLS, and assumes HTTP/1.1
/// otherwise. This class inspects the first bytes of each plaintext connection. For an HTTP/2 connection, the class
/// sets the connection features that TLS would have set.
/// </summary>
internal static class Http2Detection
{
    private static readonly FakeAlpnFeature Http2 = new();

    /// <summary>The first bytes of every HTTP/2 connection. No HTTP/1.1 request begins with these bytes.</summary>
    private static ReadOnlySpan<byte> Preface => "PRI "u8;

    /// <summary>Waits for a new connection's first bytes, and leaves them unread.</summary>
    /// <param name="timeout">How long to wait for the first bytes.</param>
    public static async Task DetectAsync(ConnectionContext connection, TimeSpan timeout, TimeProvider time)
    {
        PipeReader input = connection.Transport.Input;
        while (true)
        {
            ReadResult read = input.TryRead(out ReadResult present)
                ? present
                : await ReadAsync(connection, timeout, time);

            // Null while too few bytes have arrived to tell.
            bool? isHttp2 =
                read.IsCompleted || read.Buffer.Length >= Preface.Length ? StartsWithPreface(read.Buffer) : null;
            if (isHttp2 == false)
            {
                // This is the only chance to patch an HTTP/1.0 request that Kestrel would refuse for its missing
                // length.
                Http10Compatibility.AllowMissingLength(read.Buffer.First);
            }

            // Consume nothing. If more bytes are needed, mark these as examined, so that the next read waits.
            input.AdvanceTo(read.Buffer.Start, isHttp2 is null ? read.Buffer.End : read.Buffer.Start);
            if (isHttp2 is { } known)
            {
                if (known)
                {
                    connection.Features.Set<ITlsApplicationProtocolFeature>(Http2);
                    connection.Features.Set<ITlsConnectionFeature>(Http2);
                }

                return;
            }
        }
    }

    /// <summary>Whether a connection uses HTTP/2, with or without TLS.</summary>
    public static bool IsHttp2(ConnectionContext connection) =>
        connection.Features.Get<ITlsApplicationProtocolFeature>() is { } chosen
        && chosen.ApplicationProtocol.Span.SequenceEqual("h2"u8);

    /// <summary>
    /// Whether a request really came over TLS. Plaintext HTTP/2 connections have a fake TLS feature, which does not
    /// count.
    /// </summary>
    public static bool IsTls(HttpContext context) =>
        context.Features.Get<ITlsConnectionFeature>() is not (null or FakeAlpnFeature);

    private static async ValueTask<ReadResult> ReadAsync(
        ConnectionContext connection,
        TimeSpan timeout,
        TimeProvider time
    )
    {
        using CancellationTokenSource end = new(timeout, time);
        using CancellationTokenRegistration abort = end.Token.UnsafeRegister(
            static silent => ((ConnectionContext)silent!).Abort(),
            connection
        );
        return await connection.Transport.Input.ReadAsync(CancellationToken.None);
    }

    private static bool StartsWithPreface(ReadOnlySequence<byte> bytes)
    {
        SequenceReader<byte> reader = new(bytes);
        return reader.IsNext(Preface);
    }

    private sealed class FakeAlpnFeature : ITlsApplicationProtocolFeature, ITlsConnectionFeature
    {
        public ReadOnlyMemory<byte> ApplicationProtocol { get; } = "h2"u8.ToArray();

        public X509Certificate2? ClientCertificate { get; set; }

        public Task<X509Certificate2?> GetClientCertificateAsync(CancellationToken cancellationToken) =>
            Task.FromResult<X509Certificate2?>(null);
    }
}
