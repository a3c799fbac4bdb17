using RaftStore.Node.Loop;
using RaftStore.Node.StateMachine;

namespace RaftStore.Node.Runtime;

/// <summary>
/// Follows the leader's time of day, by which credentials expire (ADR 49). Event loop only, unless marked otherwise.
/// </summary>
/// <remarks>
/// An idle cluster writes no entries, so heartbeats carry the time. Read indexes do too, so that a confirmed read has a
/// time from after its arrival.
/// </remarks>
internal sealed class LeaderClock(LoopContext context, Applier applier) : LoopComponent
{
    private long _offsetMs = (applier.Store?.Current.TimeMs ?? 0) - context.NowMs;
    private bool _isFromLeader;

    /// <summary>The leader's time of day minus this node's monotonic time. Any thread may read it.</summary>
    public long OffsetMs => Volatile.Read(ref _offsetMs);

    public override void Register(InputRouter inputs)
    {
        inputs.Add<Heartbeat>(heartbeat => Step(heartbeat, heartbeat.LeaderTimeMs));
        inputs.Add<ReadIndexResponse>(response => Step(response, response.LeaderTimeMs));
    }

    public override void Submit()
    {
        if (context.IsLeader && context.Options.TimeOfDayOffsetMs is { } readOffsetMs)
        {
            Follow(readOffsetMs());
        }
    }

    /// <summary>After a restart, the last entry has the latest time that this node knows of.</summary>
    public override void EndIteration()
    {
        if (!_isFromLeader && applier.Store is { } store)
        {
            Volatile.Write(ref _offsetMs, Math.Max(_offsetMs, store.Current.TimeMs - context.NowMs));
        }
    }

    /// <summary>Adds the time to a message that has a field for it.</summary>
    public Message Stamp(Message message)
    {
        if (!_isFromLeader)
        {
            return message;
        }

        long timeMs = Math.Clamp(context.NowMs + _offsetMs, 1, Attribution.MaxTimeMs);
        return message switch
        {
            Heartbeat heartbeat => heartbeat with { LeaderTimeMs = timeMs },
            ReadIndexResponse response => response with { LeaderTimeMs = timeMs },
            _ => message,
        };
    }

    private void Step(Message message, long timeMs)
    {
        context.Core.Step(message);
        if (
            timeMs is > 0 and <= Attribution.MaxTimeMs
            && message.From == context.Core.Leader
            && message.Term == context.Core.Term
        )
        {
            Follow(timeMs - context.NowMs);
        }
    }

    private void Follow(long offsetMs)
    {
        Volatile.Write(ref _offsetMs, offsetMs);
        _isFromLeader = true;
    }
}
