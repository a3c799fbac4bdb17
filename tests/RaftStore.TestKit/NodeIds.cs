using RaftStore.Raft;

namespace RaftStore.TestKit;

/// <summary>The ids of the nodes that tests name n1 to n5.</summary>
public static class NodeIds
{
    public static readonly NodeId N1 = new(1);
    public static readonly NodeId N2 = new(2);
    public static readonly NodeId N3 = new(3);
    public static readonly NodeId N4 = new(4);
    public static readonly NodeId N5 = new(5);
}
