using RaftStore.Client;
using RaftStore.Kvctl.Sessions;
using RaftStore.Verification.Operations;

namespace RaftStore.Kvctl.Check;

/// <summary>
/// The watches of a run. One watch may use any endpoint, and each learner (including read replicas) has a watch of its
/// own.
/// </summary>
internal sealed class WatchChecks : IDisposable
{
    private readonly List<RaftStoreClient> _clients = [];
    private readonly List<(string Where, WatchEventChecker Checker)> _watches;

    public WatchChecks(Session session, string prefix, IEnumerable<CheckTargetNode> nodes)
    {
        _watches = [("", new WatchEventChecker(session.Client, prefix))];
        foreach (CheckTargetNode node in nodes.Where(node => node.IsLearner))
        {
            _clients.Add(session.Connect(options => options.Endpoints = [node.Endpoint]));
            _watches.Add(($"on {node.Name}, ", new WatchEventChecker(_clients[^1], prefix)));
        }
    }

    /// <summary>The number of changes that the first watch received.</summary>
    public int Count => _watches[0].Checker.Count;

    /// <summary>Why watches ended early.</summary>
    public IEnumerable<string> Problems =>
        _watches.Where(watch => watch.Checker.Problem is not null).Select(watch => watch.Where + watch.Checker.Problem);

    /// <summary>Starts all watches after the current revision.</summary>
    public async Task BeginAsync(CancellationToken cancellationToken)
    {
        long revision = await _watches[0].Checker.ReadRevisionAsync(cancellationToken);
        _watches.ForEach(watch => watch.Checker.Begin(revision));
    }

    /// <inheritdoc cref="WatchEventChecker.EndAsync"/>
    public async Task<IReadOnlyList<string>> EndAsync(IReadOnlyList<Operation> history, TimeSpan maxTime)
    {
        IEnumerable<string>[] errorsByWatch = await Task.WhenAll(
            _watches.Select(async watch =>
                (await watch.Checker.EndAsync(history, maxTime)).Select(error => watch.Where + error)
            )
        );
        return [.. errorsByWatch.SelectMany(errors => errors)];
    }

    /// <inheritdoc/>
    public void Dispose()
    {
        _watches.ForEach(watch => watch.Checker.Dispose());
        _clients.ForEach(client => client.Dispose());
    }
}
