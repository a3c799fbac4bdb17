using RaftStore.Server.Requests;

namespace RaftStore.Server.Checks;

/// <summary>
/// Asks the <see cref="Availability"/> table before a request is authenticated. Only a service knows whether its call
/// is linearizable, so it asks again.
/// </summary>
internal sealed class NodeStateGuard(LocalNode node)
{
    /// <returns>Null if the request may proceed; otherwise the error to respond with.</returns>
    public ValueTask<Problem?> CheckAsync(HttpContext context, ApiRequest request)
    {
        if (request.Policy.Kind is not { } kind || node.Check(kind) is not { } refused)
        {
            return default;
        }

        // A node that cannot serve even a stale read refuses any other request too, unless it holds that.
        bool isEtcd = request.Policy.IsEtcd;
        if (!isEtcd && kind == RequestKind.StaleRead && !Parameters.IsStale(request.Target))
        {
            kind = RequestKind.Linearizable;
        }

        return isEtcd || Availability.Decide(node.State, kind).Verdict == Verdict.Wait
            ? node.AdmitAsync(kind, node.DefaultDeadlineMs, isPatient: isEtcd, context.RequestAborted)
            : new(refused);
    }
}
