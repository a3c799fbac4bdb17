using RaftStore.Contracts;

namespace RaftStore.Cluster.Diagnostics;

/// <summary>What the faults of <c>--enable-fault-injection</c> do to a node.</summary>
internal static class InjectedFaults
{
    /// <summary>A node's faults in words, such as "cut off from n1, n2"; empty if it has none.</summary>
    public static string Describe(NodeFaults? faults)
    {
        if (faults is null)
        {
            return "";
        }

        IEnumerable<string> clauses = DescribeLinks(faults.To.Intersect(faults.From), "cut off from", "to and from")
            .Concat(DescribeLinks(faults.To.Except(faults.From), "messages lost to", "to"))
            .Concat(DescribeLinks(faults.From.Except(faults.To), "messages lost from", "from"))
            .Append(faults.StallLogMs > 0 ? $"log writes wait {faults.StallLogMs} ms" : "")
            .Append(faults.TickFactor != 1 ? $"clock x {faults.TickFactor}" : "");
        return string.Join("; ", clauses.Where(clause => clause.Length > 0));
    }

    /// <summary>True if the node's disk or clock is too far off to rely on it in an election.</summary>
    public static bool Disables(NodeStatus node) =>
        node.Faults is { } faults && (faults.TickFactor != 1 || IsTooSlow(node, faults.StallLogMs));

    /// <summary>True if messages between the node and a peer are lost, or are too late for an election.</summary>
    public static bool Cuts(NodeStatus node, string? peer) =>
        node.Faults is { } faults
        && faults.To.Concat(faults.From).Any(link => link.Peer == peer && (link.Drop || IsTooSlow(node, link.DelayMs)));

    /// <summary>An election takes two round trips, so it meets a delay four times.</summary>
    private static bool IsTooSlow(NodeStatus node, int delayMs) => 4 * delayMs >= node.Timeouts?.ElectionTimeoutMinMs;

    private static IEnumerable<string> DescribeLinks(IEnumerable<PeerFault> links, string dropped, string direction) =>
        links.GroupBy(
            link => link.Drop ? dropped : $"messages {link.DelayMs} ms late {direction}",
            link => link.Peer,
            (effect, peers) => $"{effect} {string.Join(", ", peers)}"
        );
}
