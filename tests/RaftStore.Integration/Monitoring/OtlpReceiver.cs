using System.Collections.Concurrent;
using System.Net;
using System.Text;
using ProtoBuf;

namespace RaftStore.Integration.Monitoring;

/// <summary>A received span. The ids are lowercase hexadecimal.</summary>
/// <param name="Instance">The resource's <c>service.instance.id</c>.</param>
internal sealed record ReceivedSpan(string Instance, string Name, string TraceId, string Id, string ParentId);

/// <summary>Receives spans over OTLP/HTTP. The field numbers are those of OpenTelemetry's <c>trace.proto</c>.</summary>
internal sealed class OtlpReceiver : IDisposable
{
    private readonly HttpListener _listener = new();

    public OtlpReceiver()
    {
        _listener.Prefixes.Add(Url + "/");
        _listener.Start();
        _ = ReceiveAsync();
    }

    public string Url { get; } = $"http://127.0.0.1:{Ports.Next()}";

    public ConcurrentQueue<ReceivedSpan> Spans { get; } = new();

    /// <summary>The path, the <c>Authorization</c> header and the body of each request.</summary>
    public ConcurrentQueue<(string? Path, string? Authorization, byte[] Body)> Requests { get; } = new();

    public void Dispose() => _listener.Close();

    /// <summary>The values of a length-delimited field.</summary>
    private static List<byte[]> Field(byte[] message, int number)
    {
        List<byte[]> values = [];
        using ProtoReader.State reader = ProtoReader.State.Create(message, model: null);
        for (int field; (field = reader.ReadFieldHeader()) > 0; )
        {
            if (field == number)
            {
                values.Add(reader.AppendBytes((byte[]?)null));
            }
            else
            {
                reader.SkipField();
            }
        }

        return values;
    }

    private static string Text(byte[] message, int number) => Encoding.UTF8.GetString(Field(message, number).Single());

    private static string Hex(byte[] message, int number) =>
        Convert.ToHexStringLower(Field(message, number).SingleOrDefault([]));

    private async Task ReceiveAsync()
    {
        while (_listener.IsListening)
        {
            HttpListenerContext context = await _listener.GetContextAsync();
            using MemoryStream body = new();
            await context.Request.InputStream.CopyToAsync(body);
            Requests.Enqueue((context.Request.RawUrl, context.Request.Headers["Authorization"], body.ToArray()));
            foreach (byte[] resourceSpans in Field(body.ToArray(), 1))
            {
                byte[] attribute = Field(Field(resourceSpans, 1).Single(), 1)
                    .Single(attribute => Text(attribute, 1) == "service.instance.id");
                string instance = Text(Field(attribute, 2).Single(), 1);
                foreach (byte[] span in Field(resourceSpans, 2).SelectMany(scopeSpans => Field(scopeSpans, 2)))
                {
                    Spans.Enqueue(new ReceivedSpan(instance, Text(span, 5), Hex(span, 1), Hex(span, 2), Hex(span, 4)));
                }
            }

            context.Response.Close();
        }
    }
}
