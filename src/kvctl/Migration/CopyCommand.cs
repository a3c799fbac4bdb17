using RaftStore.Client;
using RaftStore.Kvctl.Sessions;
using RaftStore.Kvctl.Terminal;

namespace RaftStore.Kvctl.Migration;

/// <summary><c>kvctl copy FROM TO</c>: gives one prefix the keys of another, or its own of an earlier moment.</summary>
internal static class CopyCommand
{
    public static Command Create()
    {
        var from = new TextArgument("FROM", "The prefix to read; a missing / is added.");
        var to = new TextArgument("TO", "The prefix to write. With --at, it may be the same.");
        MomentOption at = SharedOptions.At("Read FROM");
        ReleaseOptions options = new();
        var command = new Command(
            "copy",
            "Copies the keys of one prefix to another, as one revision. With --prune, the two are equal afterwards. Keys with a lease are left out."
        )
        {
            from,
            to,
            at,
        };
        options.AddTo(command);
        command.Add(SharedOptions.Message());
        command.SetAction(isWrite: true, async (session, cancellationToken) =>
        {
            options.Check(session);
            byte[] source = FileFormat.AsFolder(session, session.PrefixBytes(from.GetValue(session)));
            byte[] target = FileFormat.AsFolder(session, session.PrefixBytes(to.GetValue(session)));
            long? revision = await at.ResolveAsync(session, KeyRange.Prefix(source), cancellationToken);
            bool isRollback = revision is not null && source.SequenceEqual(target);
            if (target is [] || ((source.StartsWith(target) || target.StartsWith(source)) && !isRollback))
            {
                throw new UsageException(
                    "FROM and TO overlap. Give two separate prefixes, or the same one twice with --at"
                );
            }

            List<ImportChange> puts = [];
            await foreach (
                StoreEntry entry in ExportCommand.ListPermanentAsync(session, source, revision, cancellationToken)
            )
            {
                puts.Add(new((byte[])[.. target, .. entry.Key.Span[source.Length..]], entry.Value.ToArray()));
            }

            if (puts.Count == 0)
            {
                throw new UsageException($"there are no keys to copy under '{TerminalEscaper.Line(source)}'");
            }

            DesiredState desired = new(KeyRange.Prefix(target), puts, options.Prune.GetValue(session));
            return await new Release(session, options, target, cancellationToken).RunAsync(desired);
        });
        return command;
    }
}
