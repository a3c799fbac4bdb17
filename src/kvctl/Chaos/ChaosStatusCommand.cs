using RaftStore.Client;
using RaftStore.Cluster.Diagnostics;
using RaftStore.Contracts;
using RaftStore.Kvctl.Sessions;
using RaftStore.Kvctl.Terminal;

namespace RaftStore.Kvctl.Chaos;

/// <summary><c>kvctl chaos status</c>: the injected faults of each node.</summary>
internal static class ChaosStatusCommand
{
    public static Command Create()
    {
        var command = new Command("status", "Shows the injected faults of each node.");
        command.SetAction(isWrite: false, async (session, cancellationToken) =>
        {
            ChaosNodes nodes = await ChaosNodes.FindAsync(session, cancellationToken);
            (ChaosNode Node, NodeFaults? Faults, string Problem)[] rows = await Task.WhenAll(
                nodes.All.Select(node => GetFaultsAsync(session, node, cancellationToken))
            );
            if (session.IsJson)
            {
                session.Print(
                    Json.Write(json =>
                    {
                        json.WriteStartObject("nodes");
                        foreach ((ChaosNode node, NodeFaults? faults, string problem) in rows)
                        {
                            json.WriteString(node.Name, faults is null ? problem : Describe(faults));
                        }

                        json.WriteEndObject();
                    }) + "\n"
                );
            }
            else
            {
                TablePrinter.Print(
                    session.Io,
                    ["node", "faults", "lost", "late"],
                    rows.Select(row =>
                        new[]
                        {
                            row.Node.Name,
                            row.Faults is null ? row.Problem : Describe(row.Faults),
                            row.Faults?.FramesDropped.ToString() ?? "",
                            row.Faults?.FramesDelayed.ToString() ?? "",
                        }
                    )
                );
            }

            return Array.Exists(rows, row => row.Faults is null) ? ExitCode.Unavailable : ExitCode.Ok;
        });
        return command;
    }

    private static async Task<(ChaosNode Node, NodeFaults? Faults, string Problem)> GetFaultsAsync(
        Session session,
        ChaosNode node,
        CancellationToken cancellationToken
    )
    {
        try
        {
            return node.Address is null
                ? (node, null, "its client address is not known")
                : (node, await session.Client.Faults.GetAsync(node.Address, cancellationToken), "");
        }
        catch (RaftStoreException refused) when (!refused.IsDenied)
        {
            return (node, null, refused.Message.TrimEnd('.'));
        }
    }

    private static string Describe(NodeFaults faults) =>
        InjectedFaults.Describe(faults) is { Length: > 0 } text ? text : "none";
}
