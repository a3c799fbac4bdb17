using RaftStore.Contracts;
using RaftStore.Kvctl.Sessions;

namespace RaftStore.Kvctl.Admin;

/// <summary>Explains below a table of members why each learner has no vote yet.</summary>
internal static class LearnerNotes
{
    public static void Print(Session session, ClusterStatus? cluster)
    {
        foreach (ClusterMember member in cluster?.Members ?? [])
        {
            if (ReasonOf(member) is { } reason)
            {
                session.Note($"{member.Name} {reason}");
            }
        }
    }

    private static string? ReasonOf(ClusterMember learner) => learner.WaitsFor switch
    {
        "memory" => "gets no vote, because it has too little memory for the store: raise its --max-memory",
        "catch-up" => "gets no vote before it responds and has caught up",
        "promote" => $"gets no vote until you run kvctl member promote {learner.Name}",
        "vacancy" => "waits as a spare until a voter has been gone for --dead-member-timeout. For more voters, run kvctl settings set voters=NUMBER",
        "zone" => "does not replace the dead voter, because the cluster would then no longer survive the loss of a zone. Start a node in that voter's zone, "
            + "or remove the voter with kvctl member remove",
        _ => null,
    };
}
