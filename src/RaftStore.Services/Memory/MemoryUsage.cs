namespace RaftStore.Services.Memory;

/// <summary>Where a node's memory is, in bytes. The parts are estimates; what they leave of <paramref name="ResidentBytes"/> is the program itself, its
/// buffers, and garbage.</summary>
/// <param name="ResidentBytes">The whole process.</param>
/// <param name="LimitBytes">Its budget.</param>
/// <param name="Parts">By name: <c>state</c>, <c>history</c>, <c>reclaimable</c>, <c>log</c>, <c>requests</c>, <c>responses</c>, <c>watches</c>.</param>
internal sealed record MemoryUsage(long ResidentBytes, long LimitBytes, (string Name, long Bytes)[] Parts);
