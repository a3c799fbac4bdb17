using System.IO.Pipelines;
using System.Net;
using System.Net.Security;
using System.Security.Cryptography.X509Certificates;
using Microsoft.AspNetCore.Server.Kestrel.Https;
using RaftStore.NullServer;

// An empty Kestrel endpoint: it accepts PUT and GET of '/', reads the body and returns 200 without content. It shows the most that a server of ours can
// reach on a machine, and calibrates the load generator. GET /v1/watch stays open and silent: the least memory that a watch can take.
// "--port N --tls CERT KEY CA" requires client certificates, as the server does; for gRPC, see EmptyEtcd.
int port = args is ["--port", var text, ..] && int.TryParse(text, out int given) ? given : 7480;
WebApplicationBuilder builder = WebApplication.CreateEmptyBuilder(new WebApplicationOptions());
TlsHandshakeCallbackOptions? tls = args is [_, _, "--tls", var certificate, var key, var ca] ? MutualTls(certificate, key, ca) : null;
builder.WebHost.UseKestrelCore()
    .ConfigureKestrel(options => options.Listen(IPAddress.Loopback, port, endpoint => _ = tls is null ? null : endpoint.UseHttps(tls)));
WebApplication app = builder.Build();
app.Run(async context =>
{
    if (HttpMethods.IsPost(context.Request.Method))
    {
        await EmptyEtcd.RespondAsync(context);
        return;
    }

    if (HttpMethods.IsPut(context.Request.Method))
    {
        PipeReader body = context.Request.BodyReader;
        ReadResult read;
        do
        {
            read = await body.ReadAsync(context.RequestAborted);
            body.AdvanceTo(read.Buffer.End);
        }
        while (!read.IsCompleted);
    }

    if (context.Request.Path == "/v1/watch")
    {
        await context.Response.WriteAsync("event: progress\n\n", context.RequestAborted);
        await Task.Delay(Timeout.Infinite, context.RequestAborted).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
        return;
    }

    context.Response.ContentLength = 0;
});
Console.WriteLine($"listening on {(tls is null ? "http" : "https")}://127.0.0.1:{port}");
app.Run();

static TlsHandshakeCallbackOptions MutualTls(string certificatePath, string keyPath, string caPath)
{
    var own = SslStreamCertificateContext.Create(X509Certificate2.CreateFromPemFile(certificatePath, keyPath), additionalCertificates: null, offline: true);
    X509ChainPolicy policy = new() { TrustMode = X509ChainTrustMode.CustomRootTrust, RevocationMode = X509RevocationMode.NoCheck };
    policy.CustomTrustStore.ImportFromPemFile(caPath);
    return new()
    {
        OnConnection = _ => new(new SslServerAuthenticationOptions
        {
            ServerCertificateContext = own,
            ClientCertificateRequired = true,
            CertificateChainPolicy = policy,
            AllowTlsResume = false,
        }),
    };
}
