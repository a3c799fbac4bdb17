using RaftStore.Client;
using RaftStore.Contracts;
using RaftStore.Kvctl.Sessions;
using RaftStore.Kvctl.Terminal;

namespace RaftStore.Kvctl.Keys;

/// <summary><c>kvctl compact REV</c>: drops the history before a revision.</summary>
internal static class CompactCommand
{
    public static Command Create()
    {
        var revision = new TextArgument(
            "REV",
            "The oldest revision that stays readable, or its age (7d) or time (2026-03-01T12:00:00Z)."
        );
        var yes = new YesOption();
        var command = new Command(
            "compact",
            "Deletes the history before a revision, for good. That ends undo for those changes, so on a terminal it asks. "
                + "Current values stay. You rarely need this, because the cluster drops its oldest history when it needs the space."
        )
        {
            revision,
            yes,
        };
        command.Aliases.Add("compaction");
        command.SetAction(isWrite: true, async (session, cancellationToken) =>
        {
            Moment moment = MomentOption.Parse(revision.Name, revision.GetValue(session));
            long target,
                present;
            try
            {
                target = await MomentOption.ResolveAsync(session, moment, cancellationToken);
                if (
                    !await yes.ConfirmHistoryLossAsync(
                        session,
                        $"the history before revision {target}",
                        cancellationToken
                    )
                )
                {
                    return ExitCode.NotFound;
                }

                present = await session.Client.Maintenance.CompactAsync(target, cancellationToken);
            }
            catch (RaftStoreException e) when (e.Status == 410)
            {
                // The revision is already compacted, perhaps by an earlier run of this command.
                session.Print(
                    new(AlreadyCompacted: true),
                    KeysJson.Default.CompactOutput,
                    $"the history before {(moment.Revision is null ? "" : "revision ")}{moment} was dropped already\n"
                );
                return ExitCode.Ok;
            }

            session.Print(
                new(present, target),
                ApiJson.Default.CompactResponse,
                $"revisions {target} to {present} can be read\n"
            );
            return ExitCode.Ok;
        });
        return command;
    }
}
