using RaftStore.Node.Codec;
using RaftStore.Node.Messages;

namespace RaftStore.Node.Writes;

/// <summary>
/// Caches the latest responses to one member's forwarded writes, so that lost responses can be resent. Event loop only.
/// </summary>
internal sealed class ForwardResponseCache
{
    /// <summary>
    /// How many responses are kept. A member numbers its writes consecutively, so the cache holds the responses to its
    /// latest 4,096 writes. At 10,000 writes per second, a response stays cached for 0.4 s. By default, a member asks
    /// for a missing response after 0.2 s.
    /// </summary>
    public const int MaxResponses = 4096;

    /// <summary>
    /// The size limit for a cached response. A longer response, such as one with a key's previous value, is not cached.
    /// If an uncached response is lost, the write's outcome is reported as unknown.
    /// </summary>
    public const int MaxResponseBytes = 2 << 10;

    // Results are encoded into reused buffers. As objects, they would live long enough to fill the oldest generation
    // with garbage.
    private readonly CachedResponse[] _responses = new CachedResponse[MaxResponses];

    public ForwardResponseCache() =>
        Array.Fill(_responses, new CachedResponse(ulong.MaxValue, ForwardOutcome.Unknown, Length: 0, Buffer: []));

    public void Add(in ForwardedResult response)
    {
        ref CachedResponse slot = ref _responses[response.Id % MaxResponses];
        if (IsLater(slot.Id, response.Id))
        {
            return;
        }

        int length = ForwardCodec.BytesOf(response);
        slot = slot with
        {
            Id = response.Id,
            Outcome = length <= MaxResponseBytes ? response.Outcome : ForwardOutcome.Unknown,
        };
        if (slot.Outcome == ForwardOutcome.Applied)
        {
            length -= ForwardCodec.ResultHeaderBytes;
            bool isReusable = slot.Buffer.Length >= length && slot.Buffer.Length <= 4 * length;
            slot = slot with { Length = length, Buffer = isReusable ? slot.Buffer : new byte[length] };
            Array.Clear(slot.Buffer);
            response.Result.Write(slot.Buffer.AsSpan(0, length));
        }
    }

    /// <summary>
    /// Finds the cached response to a forwarded write. Call this only for a write that the leader has received.
    /// </summary>
    /// <returns>Null while the write is pending.</returns>
    public ForwardedResult? Find(ulong id)
    {
        CachedResponse held = _responses[id % MaxResponses];
        if (held.Id != id)
        {
            // If a later write's response has overwritten the requested response, report the outcome as unknown.
            return IsLater(held.Id, id) ? Unknown(id) : null;
        }

        if (held.Outcome != ForwardOutcome.Applied)
        {
            return new ForwardedResult(id, held.Outcome, default);
        }

        return KvResult.TryRead(held.Buffer.AsSpan(0, held.Length), out KvResult result)
            ? new ForwardedResult(id, held.Outcome, result)
            : Unknown(id);
    }

    // Two ids can be ordered only if their upper halves match, which identify one run of the sender's process.
    private static bool IsLater(ulong id, ulong than) => id >> 32 == than >> 32 && id > than;

    private static ForwardedResult Unknown(ulong id) => new(id, ForwardOutcome.Unknown, default);

    private readonly record struct CachedResponse(ulong Id, ForwardOutcome Outcome, int Length, byte[] Buffer);
}
