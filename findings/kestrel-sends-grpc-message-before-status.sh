#!/usr/bin/env bash
# Kestrel (ASP.NET Core 10.0.12) sends the trailer grpc-message before
# grpc-status, in whichever order the application has added them. Trailers with
# other names keep their order. gRPC's PROTOCOL-HTTP2 puts the status first, and
# so does etcd; a client that compares the trailers as a list sees a difference.
#
# Seen: "grpc-message grpc-status x-b x-a".
# Needs dotnet 10. PORT=N chooses the port; the default is 7498.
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
using Microsoft.AspNetCore.Server.Kestrel.Core;

int port = int.Parse(args[0]);
WebApplicationBuilder builder = WebApplication.CreateSlimBuilder();
builder.Logging.ClearProviders();
builder.WebHost.ConfigureKestrel(kestrel =>
    kestrel.Listen(IPAddress.Loopback, port, listen => listen.Protocols = HttpProtocols.Http2));
WebApplication app = builder.Build();
app.Run(async context =>
{
    await context.Response.WriteAsync("body");
    context.Response.AppendTrailer("grpc-status", "5");
    context.Response.AppendTrailer("grpc-message", "not found");
    context.Response.AppendTrailer("x-b", "1");
    context.Response.AppendTrailer("x-a", "2");
});
await app.StartAsync();

using HttpClient http = new()
{
    DefaultRequestVersion = HttpVersion.Version20,
    DefaultVersionPolicy = HttpVersionPolicy.RequestVersionExact,
};
using HttpResponseMessage response = await http.GetAsync($"http://127.0.0.1:{port}/");
Console.WriteLine(string.Join(' ', response.TrailingHeaders.NonValidated.Select(field => field.Key)));
END
seen=$(dotnet run app.cs -- "${PORT:-7498}")
echo "$seen"
[[ $seen == *'grpc-message grpc-status x-b x-a' ]]
