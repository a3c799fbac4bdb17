using RaftStore.Node.Loop;
using RaftStore.Node.Snapshots;

namespace RaftStore.Node.Corruption;

/// <summary>
/// Records on disk that this node is quarantined, so that a restart does not end the quarantine. Event loop only.
/// </summary>
internal sealed class QuarantineRecorder : LoopComponent
{
    /// <summary>How long to wait before writing the quarantine mark again if the disk was full.</summary>
    private const long RetryMs = 1000;

    private readonly LoopContext _context;
    private readonly SnapshotWorker _worker;

    // Never while the mark is being written, and once it is durable.
    private long _writeAtMs;

    /// <summary>Resumes the quarantine if the node was quarantined before it restarted.</summary>
    public QuarantineRecorder(LoopContext context, SnapshotWorker worker, QuarantineInfo? mark)
    {
        _context = context;
        _worker = worker;
        if (mark is not null)
        {
            _writeAtMs = Never;
            context.Divergence = mark;
            context.Core.ForbidLeading();
        }
    }

    public override long DueMs => _context.Divergence is null || _writeAtMs == Never ? Never : NextTick;

    public override void Register(InputRouter inputs) =>
        inputs.Add<QuarantineMarkFailedEvent>(_ => _writeAtMs = _context.NowMs + RetryMs);

    public override void Tick()
    {
        if (_context.Divergence is { } report && _context.NowMs >= _writeAtMs)
        {
            _writeAtMs = Never;
            _worker.Enqueue(new MarkQuarantineJob(report));
        }
    }
}
