using System.IO.Pipelines;
using Microsoft.AspNetCore.Http.Features;
using Microsoft.AspNetCore.Server.Kestrel.Core.Features;

namespace RaftStore.NullServer;

/// <summary>Answers etcd's gRPC calls with constant messages, so that a client can connect, renew a lease and open a watch. Nothing is decoded.</summary>
internal static class EmptyEtcd
{
    // Each is gRPC's five-byte prefix, followed by the protobuf fields.
    private static readonly byte[] Empty = [0, 0, 0, 0, 2, 0x0A, 0];
    private static readonly byte[] LeaseOneForTenSeconds = [0, 0, 0, 0, 6, 0x0A, 0, 0x10, 1, 0x18, 10];
    private static readonly byte[] WatchCreated = [0, 0, 0, 0, 4, 0x0A, 0, 0x18, 1];

    /// <summary>Responds once to each read of the request. That suits clients that wait for each response.</summary>
    public static async Task RespondAsync(HttpContext context)
    {
        byte[] response = context.Request.Path.StartsWithSegments("/etcdserverpb.Lease") ? LeaseOneForTenSeconds
            : context.Request.Path.StartsWithSegments("/etcdserverpb.Watch") ? WatchCreated : Empty;

        // A stream is silent between its messages.
        context.Features.GetRequiredFeature<IHttpMinRequestBodyDataRateFeature>().MinDataRate = null;
        context.Response.ContentType = "application/grpc";
        context.Response.AppendTrailer("grpc-status", "0");
        ReadResult read;
        do
        {
            read = await context.Request.BodyReader.ReadAsync();
            bool hasRequest = !read.Buffer.IsEmpty;
            context.Request.BodyReader.AdvanceTo(read.Buffer.End);
            if (hasRequest)
            {
                await context.Response.BodyWriter.WriteAsync(response);
            }
        }
        while (!read.IsCompleted);
    }
}
