using System.IO.Pipelines;
using Microsoft.AspNetCore.Http;
using Microsoft.AspNetCore.Http.Features;
using RaftStore.Cluster.Overload;
using RaftStore.Server.Requests;
using RaftStore.Services.Auth;

namespace RaftStore.Server.Tests.Support;

/// <summary>
/// A request whose body and end the test decides. A reader of the body runs inside <see cref="SendAsync"/>.
/// </summary>
internal sealed class ManualRequest : HttpResponseFeature, IRequestBodyPipeFeature
{
    private readonly List<object> _held = [];
    private readonly Pipe _body = new(
        new PipeOptions(
            readerScheduler: PipeScheduler.Inline,
            pauseWriterThreshold: 0,
            useSynchronizationContext: false
        )
    );

    /// <param name="budget">Pays for the request, which has an account of its own; null for an ample one.</param>
    public ManualRequest(MemoryBudget? budget = null)
    {
        ConnectionMemory memory = new(budget ?? Budgets.Create(), Budgets.Account($"{Guid.NewGuid()}"));
        EndpointPolicy policy = new() { Permission = RequiredPermission.Keys };
        Context.Features.Set(new ApiRequest(RequestTarget.Parse("/"), policy) { Memory = memory });
        Context.Features.Set<IHttpResponseFeature>(this);
        Context.Features.Set<IRequestBodyPipeFeature>(this);
    }

    public DefaultHttpContext Context { get; } = new();

    public PipeReader Reader => field ??= new AbortableReader(this, _body.Reader);

    /// <summary>
    /// True if the client has reset its stream, but the pending read has not resumed yet. Kestrel 10.0's reader throws
    /// from then on.
    /// </summary>
    public bool IsAborted { get; set; }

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

    private sealed class AbortableReader(ManualRequest request, PipeReader body) : PipeReader
    {
        private PipeReader Body => request.IsAborted ? throw new IOException("The request stream was aborted.") : body;

        public override ValueTask<ReadResult> ReadAsync(CancellationToken cancellationToken = default) =>
            Body.ReadAsync(cancellationToken);

        public override bool TryRead(out ReadResult result) => Body.TryRead(out result);

        public override void AdvanceTo(SequencePosition consumed) => Body.AdvanceTo(consumed);

        public override void AdvanceTo(SequencePosition consumed, SequencePosition examined) =>
            Body.AdvanceTo(consumed, examined);

        public override void CancelPendingRead() => Body.CancelPendingRead();

        public override void Complete(Exception? exception = null) => Body.Complete(exception);
    }
}
