using System.IO.Pipelines;
using Microsoft.AspNetCore.Http;
using Microsoft.AspNetCore.Http.Features;

namespace RaftStore.Server.Tests.Support;

/// <summary>A request whose body and end the test decides. A reader of the body runs inside <see cref="SendAsync"/>.</summary>
internal sealed class ManualRequest : HttpResponseFeature, IRequestBodyPipeFeature
{
    private readonly List<object> _held = [];
    private readonly Pipe _body = new(new PipeOptions(readerScheduler: PipeScheduler.Inline, pauseWriterThreshold: 0, useSynchronizationContext: false));

    public ManualRequest()
    {
        Context.Features.Set<IHttpResponseFeature>(this);
        Context.Features.Set<IRequestBodyPipeFeature>(this);
    }

    public DefaultHttpContext Context { get; } = new();

    public PipeReader Reader => _body.Reader;

    public async Task SendAsync(int bytes, bool isLast = false)
    {
        await _body.Writer.WriteAsync(new byte[bytes]);
        if (isLast)
        {
            await _body.Writer.CompleteAsync();
        }
    }

    public override void OnCompleted(Func<object, Task> callback, object state) => _held.Add(state);

    /// <summary>Disposes of what the request holds.</summary>
    public void End() => _held.OfType<IDisposable>().ToList().ForEach(held => held.Dispose());
}
