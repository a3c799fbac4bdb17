using System.Buffers;
using System.Collections.Concurrent;
using System.IO.Pipelines;
using Microsoft.AspNetCore.Http.Features;
using Microsoft.AspNetCore.Server.Kestrel.Core.Features;

namespace RaftStore.NullServer;

/// <summary>Answers etcd's gRPC calls with constant messages, so that a client can connect, renew a lease and open watches. Nothing is decoded. A put of
/// 1,000 bytes or more sends an event to every watch stream, and later gets return a value as long as that put.</summary>
internal static class EmptyEtcd
{
    private const int LongPutBytes = 1000;

    private static readonly byte[] Header = Field(1, []);
    private static readonly byte[] Empty = Message(Header);
    private static readonly byte[] LeaseOneForTenSeconds = Message([.. Header, 0x10, 1, 0x18, 10]);
    private static readonly byte[] Event = Message([.. Header, .. Field(11, Item(LongPutBytes))]);
    private static readonly ConcurrentDictionary<HttpContext, PipeWriter> WatchStreams = [];

    private static byte[] _range = Empty;

    /// <summary>Responds once to each read of a stream, or at the end of a single request. That suits clients that wait for each response.</summary>
    public static async Task RespondAsync(HttpContext context)
    {
        // A stream is silent between its messages.
        context.Features.GetRequiredFeature<IHttpMinRequestBodyDataRateFeature>().MinDataRate = null;
        context.Response.ContentType = "application/grpc";
        context.Response.AppendTrailer("grpc-status", "0");
        PipeWriter output = context.Response.BodyWriter;
        string path = context.Request.Path.Value!;
        bool isWatch = path == "/etcdserverpb.Watch/Watch" && WatchStreams.TryAdd(context, output);
        bool isLease = path.StartsWith("/etcdserverpb.Lease/", StringComparison.Ordinal);
        (int received, int watchId) = (0, 0);
        try
        {
            ReadResult read;
            do
            {
                read = await context.Request.BodyReader.ReadAsync();
                bool hasRequest = !read.Buffer.IsEmpty;
                received += (int)read.Buffer.Length;
                context.Request.BodyReader.AdvanceTo(read.Buffer.End);
                if (hasRequest && (isWatch || isLease))
                {
                    await output.WriteAsync(isLease ? LeaseOneForTenSeconds : Message([.. Header, 0x10, .. Varint(watchId++), 0x18, 1]));
                }
            }
            while (!read.IsCompleted);
        }
        finally
        {
            WatchStreams.TryRemove(context, out _);
        }

        if (path == "/etcdserverpb.KV/Put" && received >= LongPutBytes)
        {
            _range = Message([.. Header, .. Item(received)]);
            await Task.WhenAll(WatchStreams.Values.Select(stream => stream.WriteAsync(Event).AsTask()));
        }

        if (!isWatch && !isLease)
        {
            output.Write(path == "/etcdserverpb.KV/Range" ? _range : Empty);
        }
    }

    /// <summary>A key-value pair, which is field 2 of both an event and a range response.</summary>
    private static byte[] Item(int valueBytes) => Field(2, [.. Field(1, [(byte)'k']), .. Field(5, new byte[valueBytes])]);

    private static byte[] Field(int number, byte[] content) => [(byte)((number << 3) | 2), .. Varint(content.Length), .. content];

    private static byte[] Varint(int value) => value < 0x80 ? [(byte)value] : [(byte)((value & 0x7F) | 0x80), .. Varint(value >> 7)];

    /// <summary>Adds gRPC's prefix: a compression flag, and the length in big-endian order.</summary>
    private static byte[] Message(byte[] fields) => [0, .. BitConverter.GetBytes(fields.Length).Reverse(), .. fields];
}
