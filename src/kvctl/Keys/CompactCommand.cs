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
            KeyRange range = KeyRange.Prefix(session.PrefixBytes(only ?? ""));
            string of = only is null ? "" : $" of '{only}'";
            string[] spared = only is null ? await SparedAsync(session, cancellationToken) : [];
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
                if (
                    !await yes.ConfirmHistoryLossAsync(
                        session,
                        $"the history{of} before revision {target}",
                        cancellationToken
                    )
                )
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

            session.Print(
                new(spared, present, target),
                KeysJson.Default.CompactOutput,
                $"revisions {target} to {present}{of} can be read\n{rest}"
            );
            return ExitCode.Ok;
        });
        return command;
    }

    private static async Task<string[]> SparedAsync(Session session, CancellationToken cancellationToken)
    {
        try
        {
            RetentionList all = await session.Client.Maintenance.RetentionsAsync(cancellationToken: cancellationToken);
            return [.. all.Retentions.Select(one => one.Prefix)];
        }
        catch (RaftStoreException e) when (e.Status == 404)
        {
            // During an upgrade, the node may be one that has no retentions.
            return [];
        }
    }
}
