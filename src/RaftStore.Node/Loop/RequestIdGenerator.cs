using RaftStore.Raft;
using RaftStore.Raft.State;

namespace RaftStore.Node.Loop;

/// <summary>Numbers that are never repeated, not even by a later run of this node, because a late response to an earlier run must not match a request of this
/// one. The upper half is drawn at random for each run, and again when the lower half, a counter, is used up.</summary>
internal sealed class RequestIdGenerator
{
    private ulong _random;
    private ulong _run;
    private uint _next;

    /// <summary>Draws the upper half from everything that distinguishes this run.</summary>
    public RequestIdGenerator(RaftOptions options, RaftInitialState initial)
    {
        _random = Mix(options.Seed);
        _random = Mix(_random ^ (ulong)initial.NowMs);
        _random = Mix(_random ^ (ulong)initial.HardState.Term);
        _random = Mix(_random ^ options.Id.Value);
        NextRun();
    }

    /// <summary>The next number.</summary>
    public ulong Next() => Next(1);

    /// <summary>Reserves <paramref name="count"/> consecutive numbers and returns the first.</summary>
    public ulong Next(int count)
    {
        if (_next > uint.MaxValue - (uint)count)
        {
            NextRun();
        }

        ulong first = _run | _next;
        _next += (uint)count;
        return first;
    }

    // 30 bits, so that the whole number is positive, as the gate requires.
    private void NextRun()
    {
        _random = Mix(_random);
        _run = (_random & 0x3FFF_FFFF) << 32;
        _next = 0;
    }

    // The finaliser of SplitMix64, in which every input bit affects every output bit.
    private static ulong Mix(ulong value)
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
