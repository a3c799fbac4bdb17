using System.ComponentModel;
using System.Diagnostics;
using RaftStore.Client;
using RaftStore.Kvctl.Sessions;
using RaftStore.Kvctl.Terminal;

namespace RaftStore.Kvctl.Locks;

/// <summary>
/// <c>kvctl lock</c> holds a lock, optionally while a command runs. <c>kvctl elect</c> campaigns in an election.
/// </summary>
/// <remarks>
/// Both exit with 1, which is <see cref="ExitCode.NotFound"/>, if they lose the lock, and by default if it stays busy.
/// </remarks>
internal static class LockCommand
{
    /// <summary>How long the command waits silently before it prints what it is waiting for.</summary>
    private static readonly TimeSpan NoticeDelay = TimeSpan.FromSeconds(2);

    public static Command Create()
    {
        var name = new TextArgument("NAME", "The lock's name.");
        var program = new Argument<string[]>("COMMAND")
        {
            Description = "Runs while the lock is held.",
            Arity = ArgumentArity.ZeroOrMore,
        };
        (DurationOption ttl, DurationOption wait) = CreateOptions();
        var busy = new NumberOption<int>(
            "--busy-exit-code",
            "The exit code if --wait runs out, to tell a busy lock from a failed COMMAND.",
            ExitCode.NotFound
        )
        {
            Max = byte.MaxValue,
        };
        var command = new Command(
            "lock",
            "Holds a lock while a command runs. Waits for the lock and holds it until COMMAND ends, or until you press Ctrl-C. "
                + "Returns COMMAND's exit code, or 127 if it cannot be run. "
                + "After Ctrl-C it keeps the lock until COMMAND has cleaned up. If the lock is lost, it kills COMMAND and its descendants, and returns 1. "
                + "COMMAND gets the fencing token in RAFTSTORE_FENCE. Its writes through kvctl are refused once the lock is lost; other "
                + "clients can send the variable as the header RaftStore-Fence. This also protects against a COMMAND that outlives a killed kvctl."
        )
        {
            name,
            program,
            ttl,
            wait,
            busy,
        };
        command.SetAction(isWrite: false, async (session, cancellationToken) =>
        {
            int busyExitCode = busy.GetRequiredValue(session);
            ProcessStartInfo? start = session.Parsed.GetValue(program) is [_, ..] words
                ? ChildProcess.Describe(words)
                : null;
            if (name.GetValue(session) is "list" or "ls" && !session.Parsed.Tokens.Any(token => token.Value == "--"))
            {
                throw new UsageException(
                    $"to list the locks, use kvctl locks. For a lock of that name, use kvctl lock -- {name.GetValue(session)}"
                );
            }

            await using ILockHandle? held = await AcquireAsync(
                session,
                name.GetValue(session),
                value: null,
                ttl,
                wait,
                cancellationToken
            );
            if (held is null)
            {
                return busyExitCode;
            }

            if (start is not null)
            {
                return await RunAsync(session, held, start, cancellationToken);
            }

            return await HoldAsync(session, held, $"{held.Fence}\n", cancellationToken);
        });
        return command;
    }

    public static Command CreateElect()
    {
        var name = new TextArgument("NAME", "The election's name. The winner's value is in the key with this name.");
        var value = new TextArgument("VALUE", "What others should see if this process wins, such as its address.");
        (DurationOption ttl, DurationOption wait) = CreateOptions();
        var command = new Command(
            "elect",
            "Campaigns in a leader election. Once elected, it writes VALUE to the key NAME, and stays elected until you press Ctrl-C. Others can read or "
                + "watch the key; it is deleted when there is no leader."
        )
        {
            name,
            value,
            ttl,
            wait,
        };
        command.SetAction(isWrite: false, async (session, cancellationToken) =>
        {
            string election = name.GetValue(session);

            // This throws if the name is not a valid key.
            Session.KeyBytes("key", election);
            byte[] bytes = Session.Utf8Bytes("value", value.GetValue(session));
            await using ILockHandle? held = await AcquireAsync(session, election, bytes, ttl, wait, cancellationToken);
            if (held is null)
            {
                return ExitCode.NotFound;
            }

            await ElectionClient.PublishAsync(session.Client, held, bytes, cancellationToken);
            return await HoldAsync(session, held, $"elected, {held.Fence}\n", cancellationToken);
        });
        return command;
    }

    /// <summary>
    /// Checks the command line of <c>kvctl lock</c> and <c>exec</c>. Without a <c>--</c> before COMMAND, the parser
    /// would take some of its arguments for kvctl's own.
    /// </summary>
    /// <returns>The error, or null. It is also null for any other command.</returns>
    public static string? FindAmbiguity(ParseResult parsed)
    {
        if (
            parsed.CommandResult.Command.Name is not ("lock" or "exec")
            || parsed.GetResult("COMMAND")?.Tokens is not [var first, ..] words
        )
        {
            return null;
        }

        // If more words were typed from COMMAND on than COMMAND received, the parser has taken some of them.
        int typedWords = parsed.Tokens.SkipWhile(token => !ReferenceEquals(token, first)).Count();
        return typedWords > words.Count
            ? $"some arguments after '{first.Value}' could be kvctl's own; "
                + $"write kvctl {(parsed.CommandResult.Command.Name == "lock" ? "lock NAME" : "exec")} [options] -- COMMAND"
            : null;
    }

    private static (DurationOption Ttl, DurationOption Wait) CreateOptions() =>
        (
            new(
                "--ttl",
                "The lease's time to live: how soon the lock is released if this process dies or hangs.",
                "10s"
            )
            {
                HelpName = "TIME",
            },
            new("--wait", "Give up after this time, with exit code 1. Default: never.")
            {
                HelpName = "TIME",
                AllowsZero = true,
            }
        );

    /// <summary>Waits for the lock. Returns null if <c>--wait</c> runs out, after saying who holds it.</summary>
    private static async Task<ILockHandle?> AcquireAsync(
        Session session,
        string name,
        ByteSequence? value,
        DurationOption ttl,
        DurationOption wait,
        CancellationToken cancellationToken
    )
    {
        TimeSpan lifetime = ttl.GetRequiredValue(session);
        TimeSpan? limit = wait.GetValue(session);
        if (name is "" or "." or "..")
        {
            throw new UsageException($"'{name}' is not a valid name");
        }

        LockOptions options = new() { Ttl = lifetime, Value = value };
        Task<ILockHandle?> acquiring = session.Client.Locks.TryAcquireAsync(
            name,
            limit ?? Timeout.InfiniteTimeSpan,
            options,
            cancellationToken
        );
        if (
            await Task.WhenAny(acquiring, Task.Delay(NoticeDelay, cancellationToken)) != acquiring
            && !cancellationToken.IsCancellationRequested
        )
        {
            session.Note(
                await HasLeaderAsync(session, cancellationToken)
                    ? $"waiting for '{name}'; kvctl locks shows who holds it"
                    : "the cluster has no leader; waiting for one (see kvctl status)"
            );
        }

        ILockHandle? held = await acquiring;
        if (held is null)
        {
            // A wait also times out during an outage. Then this read fails, and says why.
            session.Note(await LocksCommand.DescribeHolderAsync(session, name, cancellationToken));
        }

        return held;
    }

    private static async Task<bool> HasLeaderAsync(Session session, CancellationToken cancellationToken)
    {
        try
        {
            return (await session.Client.Maintenance.ClusterAsync(cancellationToken: cancellationToken)).Leader
                is { Length: > 0 };
        }
        catch (RaftStoreException)
        {
            return false;
        }
    }

    /// <summary>Prints that the lock is held, and waits until the user interrupts or the lock is lost.</summary>
    private static async Task<int> HoldAsync(
        Session session,
        ILockHandle held,
        string text,
        CancellationToken cancellationToken
    )
    {
        session.Print(new(held.Fence.Lock, held.Fence.Token), LockJson.Default.LockOutput, text);
        using var end = CancellationTokenSource.CreateLinkedTokenSource(cancellationToken, held.Lost);
        await Task.Delay(Timeout.Infinite, end.Token).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
        return cancellationToken.IsCancellationRequested ? ExitCode.Ok : Lost(session);
    }

    private static async Task<int> RunAsync(
        Session session,
        ILockHandle held,
        ProcessStartInfo start,
        CancellationToken cancellationToken
    )
    {
        string file = start.FileName;
        Orphans? orphans = session.Io.OwnsProcess && OperatingSystem.IsLinux() ? new() : null;
        try
        {
            start.Environment[Session.FenceVariable] = held.Fence.ToString();
            int? code = await ChildProcess.RunAsync(start, interrupted: cancellationToken, held.Lost, orphans);
            if (code is not null && !await WasRemovedAsync(session, held))
            {
                return code.Value;
            }

            orphans?.Kill();
            return Lost(session);
        }
        catch (Win32Exception exception)
        {
            return ChildProcess.ReportCannotRun(session, file, exception);
        }
        catch (AggregateException)
        {
            // The lock was lost or the user interrupted, and killing the process tree failed.
            session.Note($"a process of '{file}' could not be killed, and runs on without the lock. Stop it yourself");
            return ExitCode.NotFound;
        }
        finally
        {
            // A command that ends by itself may have started a daemon on purpose.
            if (orphans?.Reap() is [_, ..] left)
            {
                session.Note($"warning: these processes of '{file}' run on without the lock: {string.Join(' ', left)}");
            }
        }
    }

    /// <summary>
    /// Renews the lock's lease once more, because that is the only way to learn that somebody has removed the lock. If
    /// no node responds, the lock counts as held, because its lease has not expired yet.
    /// </summary>
    private static async Task<bool> WasRemovedAsync(Session session, ILockHandle held)
    {
        try
        {
            return await session.Client.Leases.KeepAliveAsync(held.Lease, held.Lost) is null;
        }
        catch (Exception e) when (e is RaftStoreException or OperationCanceledException)
        {
            return false;
        }
    }

    private static int Lost(Session session)
    {
        session.Note("the lock is lost: it could not be renewed in time, or its lease or key was removed");
        return ExitCode.NotFound;
    }
}
