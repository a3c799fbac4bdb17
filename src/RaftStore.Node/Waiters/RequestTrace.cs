using System.Diagnostics;

namespace RaftStore.Node.Waiters;

/// <summary>
/// The spans of one sampled request on this node. A request passes through consecutive stages, and each stage gets a
/// child span of <paramref name="parent"/>. Event loop only.
/// </summary>
/// <param name="node">This node's name; null if it is not a member yet.</param>
internal sealed class RequestTrace(ActivitySource source, ActivityContext parent, string? node)
{
    /// <summary>A write waits for a leader, or for capacity in the log.</summary>
    public const string Queue = "raft.queue";

    /// <summary>A follower waits for the leader's response to a write.</summary>
    public const string Forward = "raft.forward";

    /// <summary>
    /// The leader writes the entry to its own disk. The span of the disk write overlaps the <see cref="Quorum"/> span,
    /// and may even outlast the request.
    /// </summary>
    public const string Log = "raft.log";

    /// <summary>The leader waits until a majority has the entry on disk.</summary>
    public const string Quorum = "raft.quorum";

    /// <summary>The entry is committed, but readers on this node cannot see it yet.</summary>
    public const string Apply = "raft.apply";

    /// <summary>A linearizable read waits for its ReadIndex to be confirmed and applied.</summary>
    public const string ReadIndex = "raft.read_index";

    /// <summary>
    /// The span of the current stage; null before the first stage, after the last, or if the sampler dropped it.
    /// </summary>
    public Activity? Stage { get; private set; }

    /// <summary>Ends a span with an error.</summary>
    public static void Fail(Activity? span, string error) =>
        span?.SetTag("error.type", error).SetStatus(ActivityStatusCode.Error).Stop();

    /// <summary>
    /// Ends the current stage and begins another. Does nothing if the request is already in that stage.
    /// </summary>
    public void Enter(string stage)
    {
        if (Stage?.OperationName != stage)
        {
            Stage?.Stop();
            Stage = Start(stage);
        }
    }

    /// <summary>Ends the last stage.</summary>
    public void End(RefusalReason reason)
    {
        if (reason == RefusalReason.None)
        {
            Stage?.Stop();
        }
        else
        {
            Fail(Stage, reason.ToString());
        }

        Stage = null;
    }

    /// <summary>Starts a span that the caller must stop.</summary>
    public Activity? Start(string name)
    {
        // The loop interleaves many requests, so a request's span must not become Activity.Current.
        Activity? current = Activity.Current;
        Activity? span = source.StartActivity(name, ActivityKind.Internal, parent);
        Activity.Current = current;
        return span?.SetTag("raftstore.node", node);
    }
}
