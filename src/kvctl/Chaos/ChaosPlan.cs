using RaftStore.Client;

namespace RaftStore.Kvctl.Chaos;

/// <summary>A set of faults to inject together, grouped by node.</summary>
internal sealed class ChaosPlan
{
    /// <summary>The maximum message delay that can be injected (docs/http-api.md).</summary>
    public static readonly TimeSpan MaxDelay = TimeSpan.FromSeconds(60);

    /// <summary>The maximum log write delay that can be injected (docs/http-api.md).</summary>
    public static readonly TimeSpan MaxLogStall = TimeSpan.FromMinutes(10);

    /// <summary>For each node, by name: the peers to which and from which it must drop messages.</summary>
    private readonly SortedDictionary<string, (ChaosNode Node, List<string> To, List<string> From)> _drops = new(
        StringComparer.Ordinal
    );

    private readonly List<(ChaosNode From, ChaosNode To)> _cuts = [];
    private readonly List<(ChaosNode Node, FaultChange Change)> _nodeFaults = [];

    /// <summary>
    /// Drops messages from one node to another. The fault is set on both nodes, so it works even if only one of them
    /// accepts the request.
    /// </summary>
    public void Cut(ChaosNode from, ChaosNode to)
    {
        _cuts.Add((from, to));
        DropsOf(from).To.Add(to.Name);
        DropsOf(to).From.Add(from.Name);
    }

    /// <summary>Drops all messages between different groups.</summary>
    public void Partition(IReadOnlyList<IReadOnlyList<ChaosNode>> groups)
    {
        foreach (IReadOnlyList<ChaosNode> group in groups)
        {
            foreach (IReadOnlyList<ChaosNode> other in groups.Where(other => other != group))
            {
                foreach (ChaosNode from in group)
                {
                    foreach (ChaosNode to in other)
                    {
                        Cut(from, to);
                    }
                }
            }
        }
    }

    /// <summary>Adds a fault that involves only this node.</summary>
    public void Add(ChaosNode node, FaultChange change) => _nodeFaults.Add((node, change));

    /// <summary>Injects all faults, on all nodes at the same time.</summary>
    /// <returns>An error message for each failure, and a flag that is true if any fault was injected.</returns>
    public async Task<(IReadOnlyList<string> Failures, bool IsAnyDone)> ApplyAsync(
        RaftStoreClient client,
        CancellationToken cancellationToken
    )
    {
        List<(ChaosNode Node, FaultChange Change)> requests =
        [
            .. _drops.Values.Select(drops =>
                (
                    drops.Node,
                    new FaultChange
                    {
                        To = drops.To,
                        From = drops.From,
                        Drop = true,
                    }
                )
            ),
            .. _nodeFaults,
        ];
        string?[] problems = await Task.WhenAll(
            requests.Select(request =>
                request.Node.TryAsync(address => client.Faults.ChangeAsync(address, request.Change, cancellationToken))
            )
        );
        var errors = requests
            .Zip(problems)
            .Where(done => done.Second is not null)
            .ToDictionary(done => done.First.Node, done => done.Second!);

        // A cut is set on both of its nodes, so it has failed only if both requests have failed.
        (ChaosNode From, ChaosNode To)[] failedCuts =
        [
            .. _cuts.Where(cut => errors.ContainsKey(cut.From) && errors.ContainsKey(cut.To)),
        ];
        IEnumerable<ChaosNode> failedNodes = _nodeFaults
            .Select(request => request.Node)
            .Where(errors.ContainsKey)
            .Concat(failedCuts.SelectMany(cut => new[] { cut.From, cut.To }))
            .Distinct();

        // Nodes with the same error share one message.
        List<string> failures =
        [
            .. failedNodes
                .GroupBy(node => errors[node], node => node.Name)
                .Select(group => $"{string.Join(", ", group)}: {group.Key}"),
        ];
        bool isAnyDone = problems.Any(problem => problem is null);
        if (isAnyDone)
        {
            failures.AddRange(failedCuts.Select(cut => $"messages from {cut.From.Name} to {cut.To.Name} are not cut"));
        }

        return (failures, isAnyDone);
    }

    private (ChaosNode Node, List<string> To, List<string> From) DropsOf(ChaosNode node)
    {
        if (!_drops.TryGetValue(node.Name, out (ChaosNode, List<string>, List<string>) drops))
        {
            drops = (node, [], []);
            _drops.Add(node.Name, drops);
        }

        return drops;
    }
}
