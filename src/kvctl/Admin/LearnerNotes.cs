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
            if (ReasonOf(member, cluster!) is { } reason)
            {
                session.Note($"{member.Name} {reason}");
            }
        }
    }

    private static string? ReasonOf(ClusterMember learner, ClusterStatus cluster) =>
        learner.WaitsFor switch
        {
            "memory" => "gets no vote, because it has too little memory for the store: raise its --max-memory",
            "catch-up" => "gets no vote before it responds and has caught up",
            "promote" => $"gets no vote until you run kvctl member promote {learner.Name}",
            "vacancy" when cluster.Members.Any(member => member.Role == "voter" && member.Name == learner.Name) =>
                "has the name of a voter, so it can replace only that voter. To use it for any other, empty its directory and give it another --name",
            "vacancy" =>
                "waits as a spare until a voter stops or has been gone for --dead-member-timeout, or until its zone needs a voter. "
                    + "For more voters, run kvctl settings set voters=NUMBER",
            _ => null,
        };
}
