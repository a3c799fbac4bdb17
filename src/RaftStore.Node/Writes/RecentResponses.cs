using RaftStore.Node.Codec;
using RaftStore.Node.Messages;

namespace RaftStore.Node.Writes;

/// <summary>The latest answers to one member's forwarded writes, in case they get lost. Pump thread.</summary>
internal sealed class RecentResponses
{
    /// <summary>How many answers are kept. A member's ids are consecutive, so an answer stays until this many later ones have come: 0.4 s at 10,000
    /// writes per second, twice as long as the member waits before it asks.</summary>
    public const int MaxAnswers = 4096;

    /// <summary>Longer answers, which include a key's previous value, are not kept. If one is lost, the outcome is reported as unknown.</summary>
    public const int MaxAnswerBytes = 2 << 10;

    private readonly ForwardedResult[] _answers = new ForwardedResult[MaxAnswers];

    public RecentResponses() => Array.Fill(_answers, Unknown(ulong.MaxValue));

    /// <summary>Stores an answer.</summary>
    public void Add(in ForwardedResult answer)
    {
        ref ForwardedResult place = ref _answers[answer.Id % MaxAnswers];
        if (!IsLater(place.Id, answer.Id))
        {
            place = ForwardCodec.BytesOf(answer) <= MaxAnswerBytes ? answer : Unknown(answer.Id);
        }
    }

    /// <summary>Finds the answer to a write that has arrived.</summary>
    /// <returns>Null while the write is pending.</returns>
    public ForwardedResult? Find(ulong id)
    {
        ForwardedResult held = _answers[id % MaxAnswers];
        if (held.Id == id)
        {
            return held;
        }

        // A later write has taken its place. This one was answered long ago, or thousands have overtaken it; "unknown" is right in both cases.
        return IsLater(held.Id, id) ? Unknown(id) : null;
    }

    private static bool IsLater(ulong id, ulong than) => id >> 32 == than >> 32 && id > than;

    private static ForwardedResult Unknown(ulong id) => new(id, ForwardOutcome.Unknown, default);
}
