using RaftStore.Client;
using RaftStore.Contracts;
using RaftStore.Kvctl.Keys;
using RaftStore.Kvctl.Sessions;
using RaftStore.Kvctl.Terminal;

namespace RaftStore.Kvctl.History;

/// <summary><c>kvctl compact REV</c>: drops the history before a revision.</summary>
internal static class CompactCommand
{
    public static Command Create()
    {
        var revision = new TextArgument(
            "REV",
            "The oldest revision that stays readable, or its age (7d) or time (2026-03-01T12:00:00Z)."
        );
        var prefix = new TextOption(
            "--prefix",
            "P",
            "Erase only this prefix's history, including what a retention keeps. Older backups still have it."
        );
        var yes = new YesOption();
        var command = new Command(
            "compact",
            "Deletes the history before a revision, for good. That ends undo for those changes, so on a terminal it asks. "
                + "Current values and retentions stay. You rarely need this, because the cluster drops its oldest history when it needs the space."
        )
        {
            revision,
            prefix,
            yes,
        };
        command.Aliases.Add("compaction");
        command.SetAction(isWrite: true, async (session, cancellationToken) =>
        {
            Moment moment = MomentOption.Parse(revision.Name, revision.GetValue(session));
            string? only = prefix.GetValue(session);
            if (only is not null && moment.Revision == 0)
            {
                throw new UsageException("revision 0 would erase nothing; for all history up to now, write 0s");
            }

            KeyRange range = KeyRange.Prefix(session.PrefixBytes(only ?? ""));
            string[] spared = only is null ? await RetentionCommand.PrefixesAsync(session, cancellationToken) : [];
            string rest = string.Concat(
                spared.Select(name =>
                    $"spared '{TerminalEscaper.Line(name)}', which has a retention; erase it with --prefix\n"
                )
            );
            long target,
                present;
            try
            {
                target = await MomentOption.ResolveAsync(session, range, moment, cancellationToken);
                string loss = only is null
                    ? $"the history before revision {target}"
                    : $"the history of '{only}' before revision {target}, and with it every diff, revert and read of a wider prefix before then,";
                if (!await yes.ConfirmHistoryLossAsync(session, loss, cancellationToken))
                {
                    return ExitCode.NotFound;
                }

                present = await session.Client.Maintenance.CompactPrefixAsync(only, target, cancellationToken);
            }
            catch (RaftStoreException e) when (e.Status == 410 && only is null)
            {
                // The revision is already compacted, perhaps by an earlier run of this command.
                session.Print(
                    new(Spared: spared, AlreadyCompacted: true),
                    KeysJson.Default.CompactOutput,
                    $"the history before {(moment.Revision is null ? "" : "revision ")}{moment} was dropped already\n{rest}"
                );
                return ExitCode.Ok;
            }

            string done = $"revisions {target} to {present} can be read\n{rest}";
            if (only is not null)
            {
                long oldest = (
                    await session.Client.History.ResolveAsync(range, null, cancellationToken: cancellationToken)
                ).CompactedRevision;
                done =
                    oldest < target
                        ? $"'{only}' has no old value before revision {target}, so nothing was erased; current values stay\n"
                        : $"'{only}' has no history before revision {oldest} now; current values stay\n";
                target = oldest;
            }

            session.Print(new(spared, present, target), KeysJson.Default.CompactOutput, done);
            return ExitCode.Ok;
        });
        return command;
    }
}
