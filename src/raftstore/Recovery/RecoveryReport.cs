using RaftStore.Kv.Reads;
using RaftStore.Node.Recovery;

namespace RaftStore.Daemon.Recovery;

/// <summary>Shows an operator what a data directory holds, what may be missing, and what a recovery would do.</summary>
/// <remarks>
/// Entries can be missing from the recovered state for two reasons. "Skipped" entries are given up by the operator,
/// with <c>--before-entry</c>. "Lost" entries are cut off by damage to the files.
/// </remarks>
internal static class RecoveryReport
{
    /// <summary>Writes the report.</summary>
    public static void Write(TextWriter output, string path, QuorumLossRecovery state, RestoredCluster plan)
    {
        KvView view = state.Store.Current;
        output.WriteLine($"data directory   {path}");
        output.WriteLine(
            $"belongs to       node {state.Identity.Name} (id {state.Identity.Node}) of cluster {state.Identity.Cluster}, in term {state.Term}"
        );
        IEnumerable<string> members = state.Members.Members.Select(member =>
            $"{member.Name} at {member.PeerAddress}{(state.Members.IsLearner(member.Id) ? " (learner)" : "")}"
        );
        output.WriteLine($"members          {string.Join(", ", members)}");
        output.WriteLine(
            state.Snapshot.Index == 0
                ? "snapshot         none"
                : $"snapshot         up to entry {state.Snapshot.Index} of term {state.Snapshot.Term}"
        );
        if (state.Skipped.Count == 0)
        {
            output.WriteLine(
                $"last entry       {state.Last.Index} of term {state.Last.Term}, at revision {view.Revision}; no entry before it is missing"
            );
            output.WriteLine($"known committed  up to entry {state.CommitIndex}, revision {state.CommittedRevision}");
        }
        else
        {
            output.WriteLine($"last entry       {state.Last.Index} of term {state.Last.Term}");
            output.WriteLine(
                $"last applied     {view.AppliedIndex}, at revision {view.Revision}; no entry before it is missing"
            );
        }

        output.WriteLine(
            $"holds            {Count(view.KeyCount, "key")}, {Count(view.StoredBytes, "byte")}, history from revision {view.CompactedRevision}"
        );
        output.WriteLine(
            $"state hash       {view.Hash}, with every {(state.Skipped.Count == 0 ? "" : "other ")}entry applied"
        );
        if (state.TornBytes > 0)
        {
            output.WriteLine(
                $"torn tail        {Count(state.TornBytes, "byte")} of an unfinished write, left by a crash; nothing in it was acknowledged"
            );
        }

        if (state.Damage is { } damage)
        {
            output.WriteLine($"damaged          {damage.Diagnosis}");
        }

        if (state.Quarantine is { } note)
        {
            output.WriteLine(
                $"quarantined      at entry {note.Index} its state was {note.OwnHash}, but "
                    + $"{(note.HasMajority ? "a majority had" : "another member had")} {note.OtherHash}"
            );
        }

        output.WriteLine();
        WriteRisks(output, state);
        output.WriteLine();
        output.WriteLine(
            $"A recovery makes a new cluster in this directory, with this data and the single member {plan.Name}. Its revision continues from "
                + $"{plan.Revision}, and all earlier ones are compacted."
        );
        bool isForAnEntry = state.Skipped.Count > 0 && state.Damage is null;
        output.WriteLine(
            $"Do it only if {(isForAnEntry ? "no majority can apply that entry" : "a majority of the members is lost for good")}. Never start one "
                + "of the other members again afterwards: they belong to the old cluster."
        );
    }

    private static void WriteRisks(TextWriter output, QuorumLossRecovery state)
    {
        if (state.Quarantine is { HasMajority: var hasMajority })
        {
            output.WriteLine(
                hasMajority
                    ? "This node's state was wrong."
                    : "This node's state differed from another member's, and it is not known which one was right."
            );
            output.WriteLine(
                "The recovery rebuilds the state from the snapshot and the log. The log is right, but the snapshot may be wrong."
            );
            output.WriteLine(
                "If another member's directory is not quarantined and its last entry is at least as recent, recover that one instead."
            );
        }

        if (state.Identity.Lineage.Successors is [var successor, ..])
        {
            output.WriteLine(
                $"Cluster {successor} was already made from this one, and has served. This directory has none of its writes."
            );
        }

        if (state.IsOlderCopy)
        {
            output.WriteLine(
                "This directory is marked as an older copy. Its node may have acknowledged later writes, of which it has no trace."
            );
        }

        if (state.Mismatch is { } mismatch)
        {
            output.WriteLine($"This state is not the one that the node had: {mismatch}.");
            output.WriteLine(
                "Acknowledged writes may be missing from it. Prefer the version that wrote this log, or another member's directory."
            );
        }

        if (state.Skipped.Count == 0)
        {
            WriteUncertain(output, state);
        }
        else
        {
            WriteSkipped(output, state);
        }

        if (state.Damage is { LastLostIndex: { } lastLostIndex })
        {
            WriteLost(output, state.Last.Index + 1, lastLostIndex, state.Damage.Readable);
        }
        else if (state.Damage is { IsEndKnown: false })
        {
            output.WriteLine(
                $"Entries after {state.Last.Index} may be lost: the file that recorded the end of the log is missing or damaged."
            );
            output.WriteLine("Another member's directory or a backup may have them. If so, use that instead.");
        }
        else if (state.Damage is not null)
        {
            output.WriteLine(
                "The damage costs nothing: the intact files and records hold every entry that this directory had."
            );
        }
    }

    private static void WriteLost(TextWriter output, long first, long last, IReadOnlyList<DiscardedLogEntry> readable)
    {
        output.WriteLine(
            $"Lost to the damage: at least entries {first} to {last} ({last - first + 1}). Their writes were probably acknowledged."
        );
        long next = first;
        foreach (DiscardedLogEntry entry in readable)
        {
            WriteUnreadable(output, next, entry.Id.Index - 1);
            WriteEntry(output, entry);
            next = entry.Id.Index + 1;
        }

        // If the list of readable entries is complete, the rest is unreadable. If it was cut short, that is unknown.
        if (readable.Count < QuorumLossRecovery.MaxListed)
        {
            WriteUnreadable(output, next, last);
        }
        else if (next <= last)
        {
            output.WriteLine($"  and {last - next + 1} more");
        }

        output.WriteLine("Another member's directory or a backup may have them. If so, use that instead.");
    }

    private static void WriteUnreadable(TextWriter output, long first, long last)
    {
        if (first <= last)
        {
            output.WriteLine(
                first == last ? $"  entry {first}: unreadable" : $"  entries {first} to {last}: unreadable"
            );
        }
    }

    private static void WriteEntry(TextWriter output, DiscardedLogEntry entry) =>
        output.WriteLine($"  entry {entry.Id.Index} of term {entry.Id.Term}: {entry.Description}");

    private static void WriteSkipped(TextWriter output, QuorumLossRecovery state)
    {
        long first = state.Skipped[0].Id.Index;
        long count = state.Last.Index - first + 1;
        output.WriteLine(
            $"Given up: entries {first} to {state.Last.Index}, with {Count(state.SkippedRequests, "request")} of clients."
        );
        output.WriteLine(
            state.AppliedIndex >= first
                ? $"This node has applied entries {first} to {state.AppliedIndex} before, so their writes were probably acknowledged."
                : "If no member could ever apply the first of them, none was acknowledged. Otherwise any may have been."
        );
        foreach (DiscardedLogEntry entry in state.Skipped)
        {
            WriteEntry(output, entry);
        }

        if (count > state.Skipped.Count)
        {
            output.WriteLine($"  and {count - state.Skipped.Count} more");
        }
    }

    private static void WriteUncertain(TextWriter output, QuorumLossRecovery state)
    {
        long doubtful = state.Last.Index - state.CommitIndex;
        if (doubtful == 1)
        {
            output.WriteLine(
                $"Entry {state.Last.Index} may or may not be committed, and so may or may not have been acknowledged. It is kept."
            );
        }
        else if (doubtful > 0)
        {
            output.WriteLine(
                $"Entries {state.CommitIndex + 1} to {state.Last.Index} ({doubtful}) may or may not be committed, and so may or may not have been "
                    + $"acknowledged. They are kept."
            );
        }
        else
        {
            output.WriteLine("Every entry here is known to be committed.");
        }

        if (!state.Members.IsSoleVoter(state.Identity.Node))
        {
            output.WriteLine(
                $"Writes after entry {state.Last.Index} may be missing: the other members may have acknowledged some without this node."
            );
            output.WriteLine(
                $"If the cluster took automatic backups, run kvctl backup list TARGET first. If cluster {state.Identity.Cluster} is restorable beyond "
                    + "the revision of the last entry above, the backups have writes that this directory lacks: use kvctl backup restore instead."
            );
            output.WriteLine(
                "If you have another member's directory, run this with --dry-run there too. Recover the one whose last entry has the higher term, or the "
                    + "higher index if the terms are equal."
            );
        }
        else if (state is { IsOlderCopy: false, Damage: not { MayLoseEntries: true } })
        {
            output.WriteLine("No acknowledged write is missing: this was the only member with a vote.");
        }
    }

    private static string Count(long count, string noun) => $"{count} {noun}{(count == 1 ? "" : "s")}";
}
