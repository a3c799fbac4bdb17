using System.Buffers.Binary;
using System.Collections.Concurrent;
using System.Net;
using System.Text;
using Grpc.Core;
using Microsoft.AspNetCore.Builder;
using Microsoft.AspNetCore.Hosting;
using Microsoft.AspNetCore.Http;
using Microsoft.AspNetCore.Server.Kestrel.Core;

namespace RaftStore.Kvctl.Tests.Fakes;

/// <summary>
/// Serves <c>KV.Put</c> and <c>KV.Range</c> over gRPC as etcd does, or with the status that the test chose, and records
/// what it received.
/// </summary>
internal sealed class FakeEtcd : IAsyncDisposable
{
    private const int FrameHeadBytes = 5;

    private readonly WebApplication _app;
    private readonly Func<FakeEtcd, StatusCode> _script;
    private readonly ConcurrentQueue<EtcdCall> _calls = new();
    private readonly ConcurrentDictionary<string, bool> _connections = new();

    private FakeEtcd(Func<FakeEtcd, StatusCode> script)
    {
        _script = script;
        WebApplicationBuilder builder = WebApplication.CreateEmptyBuilder(new WebApplicationOptions());
        builder
            .WebHost.UseKestrelCore()
            .ConfigureKestrel(options =>
                options.Listen(IPAddress.Loopback, 0, listen => listen.Protocols = HttpProtocols.Http2)
            );
        _app = builder.Build();
        _app.Run(RespondAsync);
    }

    public Uri Endpoint => new(_app.Urls.Single());

    public int Connections => _connections.Count;

    public IReadOnlyCollection<EtcdCall> Calls => _calls;

    /// <param name="script">Says how the next call ends.</param>
    public static async Task<FakeEtcd> StartAsync(Func<FakeEtcd, StatusCode> script)
    {
        var server = new FakeEtcd(script);
        await server._app.StartAsync();
        return server;
    }

    public static Task<FakeEtcd> StartAsync() => StartAsync(_ => StatusCode.OK);

    /// <summary>Forgets the calls and connections so far.</summary>
    public void Forget()
    {
        _calls.Clear();
        _connections.Clear();
    }

    public ValueTask DisposeAsync() => _app.DisposeAsync();

    private async Task RespondAsync(HttpContext context)
    {
        using var body = new MemoryStream();
        await context.Request.Body.CopyToAsync(body);
        var call = EtcdCall.Parse(body.ToArray().AsMemory(FrameHeadBytes));
        _connections.TryAdd(context.Connection.Id, true);
        StatusCode status = _script(this);
        _calls.Enqueue(call);

        context.Response.ContentType = "application/grpc";
        if (status == StatusCode.OK)
        {
            await context.Response.Body.WriteAsync(
                Frame(
                    context.Request.Path.Value switch
                    {
                        "/etcdserverpb.KV/Put" => Header,
                        "/etcdserverpb.KV/Range"
                            when _calls.Any(earlier => earlier.Value is not null && earlier.Key == call.Key) =>
                        [
                            .. Header,
                            .. KeyValue(call.Key),
                        ],
                        "/etcdserverpb.KV/Range" => Header,
                        var other => throw new InvalidOperationException(other),
                    }
                )
            );
        }

        context.Response.AppendTrailer("grpc-status", ((int)status).ToString());
    }

    /// <summary>Field 1 of both responses: a <c>ResponseHeader</c> of revision 2.</summary>
    private static byte[] Header => [0x0A, 2, 0x18, 2];

    /// <summary>Field 2 of a <c>RangeResponse</c>: a <c>KeyValue</c> with its key.</summary>
    private static byte[] KeyValue(string key) =>
        [0x12, (byte)(key.Length + 2), 0x0A, (byte)key.Length, .. Encoding.ASCII.GetBytes(key)];

    private static byte[] Frame(byte[] message)
    {
        byte[] frame = new byte[FrameHeadBytes + message.Length];
        BinaryPrimitives.WriteInt32BigEndian(frame.AsSpan(1), message.Length);
        message.CopyTo(frame, FrameHeadBytes);
        return frame;
    }
}
