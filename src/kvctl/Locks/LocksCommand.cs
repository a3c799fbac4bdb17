using RaftStore.Client;
using RaftStore.Contracts;
using RaftStore.Kvctl.Sessions;
using RaftStore.Kvctl.Terminal;

namespace RaftStore.Kvctl.Locks;

/// <summary><c>kvctl locks [PREFIX]</c>: who holds each lock, and who waits for it.</summary>
internal static class LocksCommand
{
    public static Command Create()
    {
        var prefix = new OptionalArgument(
            "PREFIX",
            "List the locks whose names begin with this. Default: all that you may read."
        );
        var command = new Command(
            "locks",
            "Lists the holders and waiters of locks. Elections and the locks of etcd's clients are included."
        )
        {
            prefix,
        };
        command.SetAction(isWrite: false, async (session, cancellationToken) =>
        {
            byte[] start = session.PrefixBytes(prefix.GetValue(session) ?? "");
            LockList list = await session.Client.Maintenance.LocksAsync(start, session.Consistency, cancellationToken);
            if (session.IsJson)
            {
                session.Print(Json.Line(list, ApiJson.Default.LockList));
            }
            else if (list.Locks.Count > 0)
            {
                TablePrinter.Print(
                    session.Io,
                    ["lock", "state", "owner", "lease", "account", "since"],
                    list.Locks.SelectMany(RowsOf),
                    "since",
                    "account"
                );
            }
            else
            {
                session.Note("no lock was found among those that you may read");
            }

            if (list.More)
            {
                session.Note("there are more locks; give a longer PREFIX to see them");
            }

            return ExitCode.Ok;
        });
        return command;
    }

    /// <summary>Says who holds a lock, as far as the caller may know.</summary>
    /// <exception cref="RaftStoreException">The cluster is unavailable.</exception>
    public static async Task<string> DescribeHolderAsync(
        Session session,
        string name,
        CancellationToken cancellationToken
    )
    {
        LockList list = await session.Client.Maintenance.LocksAsync(
            name,
            ReadConsistency.Linearizable,
            cancellationToken
        );
        if (list.Locks.FirstOrDefault(queue => queue.Name == name)?.Holder is not { } holder)
        {
            return $"another client holds '{name}'";
        }

        string owner = holder.Owner.Length > 0 ? TerminalEscaper.Line(holder.Owner) : "another client";
        return $"{owner} holds '{name}', with lease {holder.Lease}";
    }

    private static IEnumerable<string[]> RowsOf(LockQueueInfo queue)
    {
        // In the queue of a semaphore or a reader-writer lock, the holder of a place may still be waiting.
        yield return RowOf(queue.Name, queue.InQueue == true ? "holder or waiter" : "holder", queue.Holder);
        foreach (LockClaimInfo waiter in queue.Waiters)
        {
            yield return RowOf(queue.Name, "waiter", waiter);
        }

        if (queue.Waiting > queue.Waiters.Count)
        {
            yield return [queue.Name, "waiter", $"and {queue.Waiting - queue.Waiters.Count} more", "", "", ""];
        }
    }

    private static string[] RowOf(string name, string state, LockClaimInfo claim)
    {
        string owner = claim.Owner.Length > 0 ? claim.Owner : "-";
        string since = claim.Since is { } time ? Moment.Format(time) : "-";
        return [name, state, owner, $"{claim.Lease}", claim.Account ?? "-", since];
    }
}
