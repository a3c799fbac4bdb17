using RaftStore.Kv.Auth;
using RaftStore.Kv.State;
using RaftStore.Kv.Tables;

namespace RaftStore.Kv.Commands;

/// <summary>
/// Gives the time of day at this entry's cluster time. Later revisions take their times from it. The leader proposes
/// the command before its first write, and whenever its clock steps.
/// </summary>
/// <param name="TimeMs">Milliseconds since 1970, from 1 to <see cref="Attribution.MaxTimeMs"/>.</param>
/// <param name="IdleMs">
/// In the first command of a term: for how many milliseconds the leader saw no new entry before its election. Cluster
/// time stood still for at least this long. Null for a step of the clock within a term.
/// </param>
/// <remarks>
/// <code>
///  0  kind 23, format 1, flags 0, 0
///  4  u32  how many numbers follow
///  8  i64  the idle time; -1 for null
/// 16  i64  the time
/// </code>
/// </remarks>
public readonly record struct SetClockCommand(long TimeMs, long? IdleMs = null) : ICommand<SetClockCommand>, IKvCommand
{
    /// <inheritdoc/>
    public static byte Kind => 23;

    /// <inheritdoc/>
    public static bool IsRequest => false;

    /// <inheritdoc/>
    public ReadOnlyMemory<byte> Encode() => CommandLayout.EncodeNumbers(Kind, IdleMs ?? -1, TimeMs);

    /// <inheritdoc/>
    public static bool MayGrow(ReadOnlySpan<byte> bytes) => false;

    /// <inheritdoc/>
    public static string? Read(ReadOnlySpan<byte> bytes, out SetClockCommand command)
    {
        command = default;
        if (CommandLayout.CheckNumbers(bytes, count: 2) is { } error)
        {
            return error;
        }

        long idleMs = CommandLayout.NumberAt(bytes, 0);
        long timeMs = CommandLayout.NumberAt(bytes, 1);
        command = new SetClockCommand(timeMs, idleMs == -1 ? null : idleMs);
        return
            command is { IdleMs: null or (>= 0 and <= Attribution.MaxTimeMs), TimeMs: > 0 and <= Attribution.MaxTimeMs }
            ? null
            : "a clock has an impossible time";
    }

    bool ICommand<SetClockCommand>.IsAllowed(AccountPermissions permissions, KvState? state) => true;

    KvResult ICommand<SetClockCommand>.Apply(ApplyContext entry)
    {
        KvState state = entry.State;
        state.Clock.Add(new ClockPeriod(state.Revision + 1, IdleMs ?? -1, state.ClusterTimeMs, TimeMs));
        return entry.Unchanged(KvStatus.Done);
    }
}
