namespace RaftStore.Node.Runtime;

/// <summary>The load of the pump's queues and tables, for simulations that check their limits.</summary>
/// <param name="LogBytes">Maximum log space that pending requests may take.</param>
/// <param name="HeldMessages">Messages waiting for the disk.</param>
/// <param name="Writes">Unfinished writes from callers here and on other nodes.</param>
/// <param name="Reads">Unfinished reads: waiting for a confirmation, for its index, or for a revision.</param>
/// <param name="ConfirmedGroups">Groups of reads waiting for their index.</param>
/// <param name="PendingRpcs">Pending questions to other members.</param>
/// <param name="ForwardSenders">Runs of members whose forwarded writes are remembered.</param>
internal readonly record struct LoopLoad(long LogBytes, int HeldMessages, int Writes, int Reads, int ConfirmedGroups, int PendingRpcs, int ForwardSenders);
