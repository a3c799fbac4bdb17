using RaftStore.Cluster.Limits;
using RaftStore.Cluster.Settings;
using RaftStore.Cluster.Transport;
using RaftStore.Kv;
using RaftStore.Node;
using RaftStore.Node.Membership;
using RaftStore.Node.Runtime;

namespace RaftStore.Cluster.Hosting;

/// <summary>
/// Logs changes of the node's status. The logger runs on the thread pool, so that the event loop never waits for a log
/// line. It may miss a brief role change, but the new term is always logged.
/// </summary>
/// <remarks>
/// Each check compares the current status with the one of the previous check. The status holds only the last event of
/// each kind, such as a refused snapshot, so an event is new if it is another object than before. One message is held
/// back: the loss of the leader is logged only if it lasts (see <see cref="LeaderChangeFilter"/>).
/// </remarks>
internal sealed class StatusLogger
{
    /// <summary>How often to check again while a message is being held back, in milliseconds.</summary>
    private const int IntervalMs = 100;

    private readonly Replica _replica;
    private readonly Func<NodeId, string?> _nameOf;
    private readonly NodeClock _clock;
    private readonly string _name;
    private readonly string _directory;
    private readonly string _clientUrl;
    private readonly ILogger _log;
    private readonly Action<Removal> _onRemoved;
    private readonly LeaderChangeFilter _leaderChanges;
    private readonly QuotaAlarm _quota;
    private readonly LogThrottle _diskCompactions = new(intervalMs: 3_600_000);
    private ReplicaStatus _seen;
    private RulesVersion _rules;

    /// <summary>Logs the status that the node starts with.</summary>
    /// <param name="onRemoved">
    /// Called when this node learns of its removal from the cluster; the argument says how the node learned of the
    /// removal.
    /// </param>
    public StatusLogger(
        IReplicaDriver driver,
        NodeClock clock,
        ServerSettings settings,
        ILogger log,
        Action<Removal> onRemoved
    )
    {
        _replica = driver.Replica;
        _nameOf = driver.Transport.NameOf;
        _clock = clock;
        _directory = settings.DataPath;
        _clientUrl = settings.Advertise;
        _log = log;
        _onRemoved = onRemoved;
        _quota = new QuotaAlarm(log, settings.QuotaBytes);
        _seen = _replica.Status;
        _rules = _replica.View?.Rules ?? RulesVersion.None;
        _name = settings.Name;
        Timeline.Add(new TimelineEvent("started", _seen.Term, _seen.Id, _name));
        _leaderChanges = new LeaderChangeFilter(_seen.Leader, _seen.Term);
        if (_seen.Divergence is { } divergence)
        {
            NodeLog.StillDiverged(
                log,
                divergence.Index,
                divergence.OwnHash,
                divergence.OtherHash,
                _seen.Term,
                _seen.AppliedIndex
            );
        }
    }

    /// <summary>The logged elections and membership changes.</summary>
    public ClusterTimeline Timeline { get; } = new();

    /// <summary>Logs until the node stops.</summary>
    public async Task RunAsync()
    {
        // The wait calls LogChanges whenever the status changes. It ends when a message is held back, which needs
        // polling.
        while (await _replica.WaitUntilAsync(LogChanges, isBackground: true))
        {
            await Task.Delay(TimeSpan.FromMilliseconds(IntervalMs), _clock.Time);
        }
    }

    /// <summary>Logs what has changed since the last call.</summary>
    /// <returns>True if a message is held back, and may become due without any further change.</returns>
    private bool LogChanges()
    {
        ReplicaStatus before = _seen;
        _seen = _replica.Status;

        // This comes first, so that no failure below can hide it.
        if (_seen.IsRemoved)
        {
            bool isEviction = _seen.AppliedConfiguration.Evicted.Contains(_seen.Id);
            _onRemoved(new Removal($"according to an entry up to {_seen.AppliedIndex} of its own log", isEviction));
        }

        if (!ReferenceEquals(before, _seen))
        {
            NoteChanges(before, _seen);
        }

        NoteLeader(_seen);
        if (_replica.View is { } view)
        {
            _quota.Check(view);
            if (
                _seen.DiskCompactedRevision != before.DiskCompactedRevision
                && _diskCompactions.TryPass(view.ClusterTimeMs, out _)
            )
            {
                NodeLog.CompactedForDisk(_log, _seen.DiskCompactedRevision, view.AppliedIndex);
            }

            if (view.Rules > _rules)
            {
                _rules = view.Rules;
                NodeLog.RulesRaised(_log, (int)view.Rules, _seen.Term, view.AppliedIndex);
            }
        }

        return _leaderChanges.IsLossPending;
    }

    private void NoteChanges(ReplicaStatus before, ReplicaStatus now)
    {
        if (
            now.LastTransfer is { Reason: StepDownReason.SlowLinks } slow
            && !ReferenceEquals(slow, before.LastTransfer)
        )
        {
            string target = now.Configuration.Find(slow.Target)?.Name ?? slow.Target.ToString();
            NodeLog.SlowLinks(_log, slow.RoundTripMs, target, slow.TargetRoundTripMs, now.Term, now.AppliedIndex);
        }

        // A leader may stall and step down between two checks. Then only the reason shows the stall.
        if (
            before is { Role: RaftRole.Leader, IsCommitStalled: false }
            && (now.Role == RaftRole.Leader ? now.IsCommitStalled : now.StepDownReason == StepDownReason.Stalled)
        )
        {
            NodeLog.CommitStalled(_log, now.CommitIndex, now.Term);
        }

        if (before.Role == RaftRole.Leader && now.Role != RaftRole.Leader)
        {
            string silent = string.Join(", ", now.SilentMembers.Select(id => now.Configuration.Find(id)?.Name));
            string reason = TextOf(now.StepDownReason) + (silent.Length > 0 ? $" (silent: {silent})" : "");
            NodeLog.SteppedDown(_log, reason, now.Term, now.AppliedIndex);
            Timeline.Add(new TimelineEvent("stepped-down", before.Term, now.Id, _name, reason));
        }

        if (now.LeaderFailures > before.LeaderFailures)
        {
            NodeLog.LeaderGivenUp(_log, now.SilenceTimeoutMs, before.Term, now.AppliedIndex);
        }

        // A follower's new term is logged with its new leader instead.
        if (now.Role != before.Role || (now.Role != RaftRole.Follower && now.Term != before.Term))
        {
            NodeLog.RoleChanged(_log, now.Role, now.Term, now.CommitIndex, now.DurableIndex);
        }

        if (now.Divergence is { } divergence && before.Divergence is null)
        {
            NodeLog.Diverged(
                _log,
                divergence.Index,
                divergence.OwnHash,
                divergence.OtherHash,
                now.Term,
                now.AppliedIndex
            );
        }

        if (now.LastDiscard is { } discard && !ReferenceEquals(discard, before.LastDiscard))
        {
            NodeLog.EntriesDiscarded(_log, TextOf(discard), now.Term, now.AppliedIndex);
            Timeline.Add(new TimelineEvent("entries-discarded", now.Term, now.Id, _name, TextOf(discard)));
        }

        if (now.SilentMembers != before.SilentMembers)
        {
            Timeline.ContactChanged(before, now);
        }

        NoteFiles(before, now);
        NoteSmallMembers(before, now);
        if (now.SnapshotIndex != before.SnapshotIndex)
        {
            NodeLog.SnapshotChanged(_log, now.SnapshotIndex, now.Term, now.AppliedIndex);
        }

        if (now.RefusedSnapshot is { } refused && !ReferenceEquals(refused, before.RefusedSnapshot))
        {
            NodeLog.SnapshotRefused(
                _log,
                refused.LastIncluded,
                refused.Sender,
                refused.Reason,
                now.Term,
                now.AppliedIndex
            );
        }

        if (now.DamagedSnapshot is { } damaged && !ReferenceEquals(damaged, before.DamagedSnapshot))
        {
            NodeLog.SnapshotDamaged(_log, damaged.LastIncluded, damaged.Reason, now.Term, now.AppliedIndex);
        }

        if (now.DamagedLog is { } log && !ReferenceEquals(log, before.DamagedLog))
        {
            NodeLog.LogDamaged(_log, log.BeforeIndex, log.Reason, now.Term, now.AppliedIndex);
        }

        NoteLogSpace(before, now);
        if (!ReferenceEquals(now.AppliedConfiguration, before.AppliedConfiguration))
        {
            Timeline.MembersChanged(now.Term, before.AppliedConfiguration, now.AppliedConfiguration);
            NoteMembers(now);
            if (ZoneFailureTolerance.WarningFor(before.AppliedConfiguration, now.AppliedConfiguration) is { } warning)
            {
                NodeLog.ZoneToleranceLowered(_log, warning, now.Term, now.AppliedIndex);
            }
        }
    }

    private static string TextOf(DiscardedEntries discard)
    {
        (long first, (long last, long term), bool isForSnapshot) = discard;
        string entries = first == last ? $"entry {last}" : $"entries {first} to {last}";
        return isForSnapshot
            ? $"its copy of {entries} (term {term}) for the leader's snapshot, which has whatever was committed"
            : $"its uncommitted {entries} (term {term}), because the leader's log differs";
    }

    private static string TextOf(StepDownReason reason) =>
        reason switch
        {
            StepDownReason.NewerTerm => "another node leads or campaigns in a newer term",
            StepDownReason.NoQuorum => "too few voters responded within an election timeout",
            StepDownReason.DiskStuck => "its disk did not respond for an election timeout",
            StepDownReason.NoCapacity =>
                "it is short of disk space or memory, and transferred leadership to a member that is not",
            StepDownReason.Transfer => "it was asked to transfer leadership",
            StepDownReason.NotVoter => "it no longer has a vote",
            StepDownReason.StateCorrupt => "its state is wrong",
            StepDownReason.SlowLinks =>
                "its links to the other voters are slow, and another voter reaches a quorum much faster",
            StepDownReason.Priority => "a member with a higher --leader-priority is healthy",
            StepDownReason.Stalled => "its entries reached no majority, although its heartbeats did",
            StepDownReason.FilesLost => "its files had vanished",
            _ => throw new ArgumentOutOfRangeException(nameof(reason), reason, "Not a reason."),
        };

    private void NoteFiles(ReplicaStatus before, ReplicaStatus now)
    {
        if (now.RepairedFiles is { } repaired && !ReferenceEquals(repaired, before.RepairedFiles))
        {
            NodeLog.FilesRepaired(_log, repaired.Path, now.Term, now.AppliedIndex);
        }

        if (now.LostFiles is not { } lost || lost == before.LostFiles)
        {
            return;
        }

        if (lost.Obstacle is null)
        {
            NodeLog.FilesLost(_log, lost.Path, now.Term, now.AppliedIndex);
        }
        else
        {
            NodeLog.FilesStayLost(_log, lost.Path, lost.Obstacle, _clientUrl, now.Term, now.AppliedIndex);
        }
    }

    private void NoteSmallMembers(ReplicaStatus before, ReplicaStatus now)
    {
        IEnumerable<NodeId> alreadyLogged = before.SmallMembers.Select(member => member.Id);
        foreach (SmallMember small in now.SmallMembers.ExceptBy(alreadyLogged, member => member.Id))
        {
            string name = now.Configuration.Find(small.Id)?.Name ?? small.Id.ToString();
            string effect = now.Configuration.IsVoter(small.Id)
                ? "The quota ignores this voter, so it may run out of memory"
                : "It is not promoted";
            NodeLog.MemberTooSmall(_log, name, small.QuotaBytes, small.StoreBytes, effect, now.Term, now.AppliedIndex);
        }
    }

    private void NoteLeader(ReplicaStatus now)
    {
        LeaderChange change = _leaderChanges.Check(now.Leader, now.Term, _clock.NowMs);
        if (change == LeaderChange.Lost)
        {
            NodeLog.LeaderLost(_log, now.Term, now.AppliedIndex);
            Timeline.LeaderLost();
        }
        else if (change == LeaderChange.Found)
        {
            string name = now.Configuration.Find(now.Leader)?.Name ?? _nameOf(now.Leader) ?? now.Leader.ToString();
            NodeLog.LeaderChanged(_log, name, now.Term, now.AppliedIndex);
            Timeline.LeaderFound(now.Term, now.Leader, name);
        }
    }

    private void NoteMembers(ReplicaStatus now)
    {
        Configuration members = now.AppliedConfiguration;
        NodeLog.MembersChanged(
            _log,
            string.Join(", ", members.Voters.Select(Describe)),
            members.Learners.IsEmpty ? "none" : string.Join(", ", members.Learners.Select(Describe)),
            members.IsJoint ? "; a change of voters is under way" : "",
            now.Term,
            now.AppliedIndex
        );
    }

    private static string Describe(Member member)
    {
        string[] placement =
        [
            member.IsReadReplica ? "read replica" : "",
            member.Zone.Length > 0 ? $"zone {member.Zone}" : "",
            member.LeaderPriority != 0 ? $"priority {member.LeaderPriority}" : "",
        ];
        return member.HasPlacement
            ? $"{member.Name} ({string.Join(", ", placement.Where(part => part.Length > 0))})"
            : member.Name;
    }

    private void NoteLogSpace(ReplicaStatus before, ReplicaStatus now)
    {
        if (now.HasLogSpace == before.HasLogSpace)
        {
            return;
        }

        if (now.HasLogSpace)
        {
            NodeLog.LogSpaceRecovered(_log, now.DurableIndex, now.Term);
        }
        else if (now.Configuration.IsReadReplica(now.Id))
        {
            NodeLog.ReadReplicaDiskFull(_log, _directory, now.DurableIndex, now.Term);
        }
        else if (now.DiskShortage is { } shortage)
        {
            NodeLog.SnapshotSpaceExhausted(
                _log,
                _directory,
                freeMiB: shortage.FreeBytes >> 20,
                neededMiB: shortage.NeededBytes >> 20,
                now.DurableIndex,
                now.Term
            );
        }
        else
        {
            NodeLog.LogSpaceExhausted(_log, _directory, now.DurableIndex, now.Term);
        }
    }
}
