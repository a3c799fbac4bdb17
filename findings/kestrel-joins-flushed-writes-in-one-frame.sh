#!/usr/bin/env bash
# Kestrel (ASP.NET Core 10.0.12): a flush does not end an HTTP/2 DATA frame.
# Short writes that are each flushed and awaited still share frames, even with
# MaxResponseBufferSize = 0, which is documented to turn buffering off. etcd
# never puts two gRPC messages into one frame, and some clients rely on that.
#
# Seen: "1000 flushed writes of 10 bytes: some share a frame".
# Needs dotnet 10. PORT=N chooses the port; the default is 7499.
set -euo pipefail
work=$(mktemp -d)
trap 'rm -rf "$work"' EXIT
cd "$work"
cat >app.cs <<'END'
#:sdk Microsoft.NET.Sdk.Web
#:property PublishAot=false
#:property RuntimeFrameworkVersion=10.0.12
#:property RollForward=Disable
using System.Net;
using System.Net.Sockets;
using Microsoft.AspNetCore.Server.Kestrel.Core;

int port = int.Parse(args[0]);
WebApplicationBuilder builder = WebApplication.CreateSlimBuilder();
builder.Logging.ClearProviders();
builder.WebHost.ConfigureKestrel(kestrel =>
{
    kestrel.Limits.MaxResponseBufferSize = 0;
    kestrel.Listen(IPAddress.Loopback, port, listen => listen.Protocols = HttpProtocols.Http2);
});
WebApplication app = builder.Build();
app.Run(async context =>
{
    for (int i = 0; i < 1000; i++)
    {
        await context.Response.BodyWriter.WriteAsync(new byte[10]);
        await context.Response.BodyWriter.FlushAsync();
    }
});
await app.StartAsync();

// The preface, empty SETTINGS, and HEADERS for "GET http://a/" (RFC 9113, RFC 7541).
using TcpClient client = new("127.0.0.1", port);
NetworkStream stream = client.GetStream();
stream.Write("PRI * HTTP/2.0\r\n\r\nSM\r\n\r\n"u8);
stream.Write([0, 0, 0, 4, 0, 0, 0, 0, 0]);
stream.Write([0, 0, 6, 1, 5, 0, 0, 0, 1, 0x82, 0x86, 0x84, 0x01, 0x01, (byte)'a']);

List<int> frames = [];
byte[] header = new byte[9];
while (frames.Sum() < 10_000)
{
    stream.ReadExactly(header);
    int length = (header[0] << 16) | (header[1] << 8) | header[2];
    stream.ReadExactly(new byte[length]);
    if (header[3] == 0)
    {
        frames.Add(length);
    }
}

Console.WriteLine($"{frames.Count} DATA frames, the longest with {frames.Max()} bytes");
Console.WriteLine($"1000 flushed writes of 10 bytes: {(frames.Max() > 10 ? "some share a frame" : "one frame each")}");
END
seen=$(dotnet run app.cs -- "${PORT:-7499}")
echo "$seen"
[[ $seen == *'some share a frame' ]]
