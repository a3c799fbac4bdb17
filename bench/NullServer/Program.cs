using System.IO.Pipelines;
using System.Net;

// An empty Kestrel endpoint: it accepts PUT and GET of '/', reads the body and returns 200 without content. It shows the most that a server of ours can
// reach on a machine, and calibrates the load generator. GET /v1/watch stays open and silent: the least memory that a watch can take.
int port = args is ["--port", var text] && int.TryParse(text, out int given) ? given : 7480;
WebApplicationBuilder builder = WebApplication.CreateEmptyBuilder(new WebApplicationOptions());
builder.WebHost.UseKestrelCore().ConfigureKestrel(options => options.Listen(IPAddress.Loopback, port));
WebApplication app = builder.Build();
app.Run(async context =>
{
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
Console.WriteLine($"listening on http://127.0.0.1:{port}");
app.Run();
