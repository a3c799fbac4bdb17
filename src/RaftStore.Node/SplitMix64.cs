namespace RaftStore.Node;

/// <summary>
/// The finalizer of SplitMix64, in which every input bit affects every output bit. Unlike <see cref="HashCode"/>, it is
/// the same in every process.
/// </summary>
internal static class SplitMix64
{
    public static ulong Mix(ulong value)
    {
        unchecked
        {
            value += 0x9E3779B97F4A7C15;
            value = (value ^ (value >> 30)) * 0xBF58476D1CE4E5B9;
            value = (value ^ (value >> 27)) * 0x94D049BB133111EB;
            return value ^ (value >> 31);
        }
    }
}
