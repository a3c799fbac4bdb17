using RaftStore.Node.Codec;
using RaftStore.Node.Messages;

namespace RaftStore.Node.Writes;

/// <summary>Caches the latest responses to one member's forwarded writes, so that lost responses can be resent. Event loop only.</summary>
internal sealed class RecentResponses
{
    /// <summary>How many responses are kept. A member's ids are consecutive, so a response is evicted after this many newer responses. At 10,000 writes per
    /// second eviction takes 0.4 s, which is twice the member's wait before a query.</summary>
    public const int MaxResponses = 4096;

    /// <summary>The size limit for a cached response. A longer response, such as one with a key's previous value, is not cached. If such a response is lost,
    /// the outcome is reported as unknown.</summary>
    public const int MaxResponseBytes = 2 << 10;

    private readonly ForwardedResult[] _responses = new ForwardedResult[MaxResponses];

    public RecentResponses() => Array.Fill(_responses, Unknown(ulong.MaxValue));

    public void Add(in ForwardedResult response)
    {
        ref ForwardedResult slot = ref _responses[response.Id % MaxResponses];
        if (!IsLater(slot.Id, response.Id))
        {
            slot = ForwardCodec.BytesOf(response) <= MaxResponseBytes ? response : Unknown(response.Id);
        }
    }

    /// <summary>Finds the response to a write that has arrived.</summary>
    /// <returns>Null while the write is pending.</returns>
    public ForwardedResult? Find(ulong id)
    {
        ForwardedResult held = _responses[id % MaxResponses];
        if (held.Id == id)
        {
            return held;
        }

        // If a later write has taken the slot, the requested write is old or was overtaken by thousands of writes. Report its outcome as unknown.
        return IsLater(held.Id, id) ? Unknown(id) : null;
    }

    private static bool IsLater(ulong id, ulong than) => id >> 32 == than >> 32 && id > than;

    private static ForwardedResult Unknown(ulong id) => new(id, ForwardOutcome.Unknown, default);
}
