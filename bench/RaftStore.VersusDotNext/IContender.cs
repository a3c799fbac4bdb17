namespace RaftStore.VersusDotNext;

/// <summary>
/// One of three nodes on this machine, over TCP and real files. Its state is the set of numbers written to it.
/// </summary>
internal interface IContender : IAsyncDisposable
{
    bool IsLeader { get; }

    /// <summary>The numbers that this node has applied.</summary>
    IReadOnlyCollection<long> Applied { get; }

    Task StartAsync();

    /// <summary>Writes a number with 256 bytes, and returns once the cluster reports it as committed.</summary>
    Task WriteAsync(long number, CancellationToken stop);

    /// <param name="kind"><c>raftstore</c> or <c>dotnext</c>.</param>
    /// <param name="ports">The ports of all three nodes.</param>
    /// <param name="place">This node's position among them.</param>
    /// <param name="directory">This node's own directory, which may hold data from an earlier process.</param>
    static IContender Create(string kind, IReadOnlyList<int> ports, int place, string directory) =>
        kind switch
        {
            "raftstore" => new RaftStoreNode(ports, place, directory),
            "dotnext" => new DotNextNode(ports, place, directory),
            _ => throw new ArgumentOutOfRangeException(nameof(kind), kind, "Use raftstore or dotnext."),
        };
}
