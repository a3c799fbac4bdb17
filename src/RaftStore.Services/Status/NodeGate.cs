using RaftStore.Services.Errors;

namespace RaftStore.Services.Status;

/// <summary>Applies the <see cref="Availability"/> table to a node's present state.</summary>
internal static class NodeGate
{
    /// <summary>What a new request would meet now. Never waits, so a probe passes only while it is served.</summary>
    /// <returns>Null if the request is served at once.</returns>
    public static Problem? Check(this LocalNode node, RequestKind kind)
    {
        NodeState state = node.State;
        return Availability.Decide(state, kind).Rule?.Problem(state);
    }

    /// <summary>Holds a request as long as the table says. A node that shuts down still finishes it.</summary>
    /// <param name="deadlineMs">When the wait ends, on the node's clock.</param>
    /// <param name="isPatient">True for etcd's clients; see <see cref="Verdict.Delay"/>.</param>
    /// <returns>Null if the request may proceed.</returns>
    /// <exception cref="OperationCanceledException">The caller has cancelled.</exception>
    public static ValueTask<Problem?> AdmitAsync(
        this LocalNode node,
        RequestKind kind,
        long deadlineMs,
        bool isPatient,
        CancellationToken cancellationToken = default
    ) =>
        Availability.Decide(node.State, kind).Verdict <= Verdict.Drain
            ? default
            : WaitAsync(node, kind, deadlineMs, isPatient ? Verdict.Delay : Verdict.Wait, cancellationToken);

    /// <summary>Waits until the node serves linearizable requests, and has confirmed a read.</summary>
    /// <exception cref="OperationCanceledException">The caller has cancelled.</exception>
    public static async Task WaitUntilReadyAsync(this LocalNode node, CancellationToken cancellationToken)
    {
        while (!await node.TryReadWhenAsync(IsReady, cancellationToken) || !IsReady(node.State)) { }

        static bool IsReady(NodeState state) => Availability.Decide(state, RequestKind.Linearizable).Rule is null;
    }

    /// <param name="longest">The last of the verdicts on which the request waits.</param>
    private static async ValueTask<Problem?> WaitAsync(
        LocalNode node,
        RequestKind kind,
        long deadlineMs,
        Verdict longest,
        CancellationToken cancellationToken
    )
    {
        await node.Changes.WaitUntilAsync(
            () =>
                Availability.Decide(node.State, kind).Verdict is var verdict
                && (verdict < Verdict.Wait || verdict > longest),
            (int)Math.Clamp(deadlineMs - node.Clock.NowMs, 0, int.MaxValue),
            cancellationToken: cancellationToken
        );
        cancellationToken.ThrowIfCancellationRequested();
        NodeState state = node.State;
        return Availability.Decide(state, kind) is (> Verdict.Drain, { } rule) ? rule.Problem(state) : null;
    }
}
