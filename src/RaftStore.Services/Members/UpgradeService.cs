using RaftStore.Kv;
using RaftStore.Node.Runtime;
using RaftStore.Raft;
using RaftStore.Raft.Membership;
using RaftStore.Services.Auth;
using RaftStore.Services.Errors;
using RaftStore.Services.Status;

namespace RaftStore.Services.Members;

/// <summary>Finalizes a rolling upgrade. The node must be bootstrapped.</summary>
internal sealed class UpgradeService(LocalNode host, Authorizer permissions)
{
    /// <summary>
    /// Raises the rules version to the newest one that any member supports. Every member must confirm that it supports
    /// the new version.
    /// </summary>
    /// <returns>
    /// The rules versions before and after, or the error. The old and new versions are equal if no upgrade was needed.
    /// </returns>
    public async ValueTask<(RulesVersion Previous, RulesVersion Current, Problem? Problem)> FinalizeAsync(
        ServiceCallContext call
    )
    {
        // The permission check waits until this node has caught up with the leader, so the state that is read below is
        // current.
        long deadlineMs = Math.Min(call.DeadlineMs, host.DefaultDeadlineMs);
        if (await permissions.CheckNewestAsync(call, RequestKind.Linearizable, deadlineMs) is { } refused)
        {
            return (default, default, refused);
        }

        Replica replica = host.StartedReplica;
        if (await replica.PollRulesAsync() is not { } supported || replica.View is not { Rules: var active })
        {
            return (
                default,
                default,
                new Problem(ProblemType.Overloaded, "This node cannot ask the other members now. Try again.")
            );
        }

        RulesVersion newest = supported.Values.Append(RulesVersion.Latest).Max();
        if (newest == active)
        {
            return (active, active, null);
        }

        Problem? problem = Refusal(replica.Status.Configuration, supported, newest)
            ?? await permissions.CheckNewestAsync(call, RequestKind.Linearizable, deadlineMs)
            ?? OutcomeMapper.OfWrite(await replica.WriteAsync(new UpgradeRulesCommand(newest).Encode(), deadlineMs));
        return (active, newest, problem);
    }

    /// <summary>
    /// Builds an error that lists the members that are not ready. Returns null if all members are ready.
    /// </summary>
    internal static Problem? Refusal(
        Configuration members,
        IReadOnlyDictionary<NodeId, RulesVersion> supported,
        RulesVersion newest
    )
    {
        // Ignore read replicas that are down. A read replica whose build is too old stops when it reaches the upgrade's
        // log entry.
        IEnumerable<Member> awaited = members.Members.Where(member =>
            !member.IsReadReplica || supported.ContainsKey(member.Id)
        );
        string[] reasons =
        [
            .. awaited
                .Where(member => supported.GetValueOrDefault(member.Id) != newest)
                .Select(member =>
                    supported.TryGetValue(member.Id, out RulesVersion own)
                        ? $"{member.Name} supports only version {own:D}"
                        : $"{member.Name} does not respond"
                ),
        ];
        return reasons.Length == 0
            ? null
            : MemberProblems.Conflict(
                $"Every member must support rules version {newest:D}, but {string.Join(", and ", reasons)}. Upgrade, start or remove such members first."
            );
    }
}
