namespace RaftStore.Node.Loop;

/// <summary>
/// Generates request ids that are unique across restarts, so that a late response cannot match a new request. An id's
/// lower half is a counter. An id's upper half is chosen at random when the process starts, and again when the counter
/// overflows.
/// </summary>
internal sealed class RequestIdGenerator
{
    private ulong _random;
    private ulong _run;
    private uint _next;

    /// <summary>
    /// Creates a generator whose ids depend on the configured seed, the start time, the term and the node id.
    /// </summary>
    public RequestIdGenerator(RaftOptions options, RaftInitialState initial)
    {
        _random = new Prng(options.Seed).Next();
        _random = new Prng(_random ^ (ulong)initial.NowMs).Next();
        _random = new Prng(_random ^ (ulong)initial.HardState.Term).Next();
        _random = new Prng(_random ^ options.Id.Value).Next();
        NextRun();
    }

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

    // Use only 30 bits of an id's upper half, because FrameDecoder rejects larger ids.
    private void NextRun()
    {
        _random = new Prng(_random).Next();
        _run = (_random & 0x3FFF_FFFF) << 32;
        _next = 0;
    }
}
