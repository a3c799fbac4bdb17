using RaftStore.Cluster.Hosting;
using RaftStore.Kv.Auth;
using RaftStore.Kv.Reads;
using RaftStore.Kv.Tables;
using RaftStore.Raft;
using RaftStore.Services.Errors;

namespace RaftStore.Services.Auth;

/// <summary>Decides who may do what. Each request is checked here before its handler sees it. Afterwards the rules of the state that it reads or changes apply:
/// a <see cref="KvView"/> refuses the keys that its reader may not see, and the state machine refuses commands.</summary>
internal sealed class Permissions(NodeHost host)
{
    private AuthView? _rules;
    private bool _hasCaughtUp;

    /// <summary>The newest rules that this node knows, also while it loads a snapshot; null until it has had a state.</summary>
    public AuthView? Rules
    {
        get
        {
            _rules = host.Replica?.View?.Table<AuthView>() ?? _rules;
            return _rules;
        }
    }

    /// <summary>Checks a call by the rules that this node knows.</summary>
    /// <returns>Null if the caller has the right that the call needs; otherwise the error to answer with.</returns>
    public Problem? Check(in ServiceCall call) => Check(call, Rules);

    /// <summary>Checks a call by the newest rules of the cluster, for a change that does not go through the state machine.</summary>
    public async ValueTask<Problem?> CheckNewestAsync(ServiceCall call, long deadlineMs) =>
        Outcomes.BeforeWrite(await host.StartedReplica.ConfirmReadAsync(deadlineMs)) ?? Check(call);

    /// <summary>This node has just confirmed with the others that its state is the newest.</summary>
    public void NoteCaughtUp() => _hasCaughtUp = true;

    /// <summary>Checks a read of this node's own state, which may be old. After a start, the node must have heard from the others once. They may have turned
    /// the checks on while it was away. If it finds no leader and knows of no user or token, it serves what it has, which was open to everybody.</summary>
    /// <returns>Null if its rules can be used.</returns>
    public Problem? CheckCaughtUp()
    {
        _hasCaughtUp = _hasCaughtUp || host.Replica?.Status.FreshAsOfMs >= 0;
        return _hasCaughtUp || IsAloneWithoutAccounts() || Rules is { IsEnabled: true } ? null : new Problem(ProblemType.NotCaughtUp,
            "This node has not heard from the others since it started, so it does not know who may read. Ask another node, or try again.");
    }

    /// <summary>Checks a call.</summary>
    /// <param name="rules">Who may do what. Null before the node has a state: then there is nothing to protect yet.</param>
    public static Problem? Check(in ServiceCall call, AuthView? rules)
    {
        if (call.Right == Right.None || rules is not { IsEnabled: true })
        {
            return null;
        }

        AccountPermissions rights = rules.PermissionsOf(call.Caller.Account);
        Right missing = call.Right.HasFlag(Right.OrSelf) ? Right.None : call.Right & (Right)AdminPermissions.All & ~(Right)rights.Admin;
        return !rights.IsAuthenticated ? (call.Caller.IsKnown ? LoginEnded() : Refuse(isKnown: false))
            : missing != Right.None ? new Problem(ProblemType.Forbidden,
                $"This needs the right '{missing.ToString().ToLowerInvariant()}', which you do not have.")
            : null;
    }

    /// <inheritdoc cref="Outcomes.Denied"/>
    public static Problem Refuse(bool isKnown) => Outcomes.Denied(isKnown);

    /// <summary>The error for a caller whose credentials are no longer valid. etcd's clients log in again when they get it.</summary>
    public static Problem LoginEnded()
        => new(ProblemType.Unauthenticated, "The token is unknown, or has ended. Log in again, or ask for a new one.") { IsTokenInvalid = true };

    private bool IsAloneWithoutAccounts() => host.Replica?.Status.Role is RaftRole.PreCandidate or RaftRole.Candidate && Rules?.Accounts.Any() == false;
}
