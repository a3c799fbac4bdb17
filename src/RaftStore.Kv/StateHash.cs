namespace RaftStore.Kv;

/// <summary>The hash over all live and retained versions at one applied index.</summary>
/// <param name="Index">The applied index.</param>
/// <param name="Hash">The hash, as 32 lower-case hexadecimal digits.</param>
public readonly record struct StateHash(long Index, string Hash);
