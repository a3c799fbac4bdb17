using RaftStore.Client;
using RaftStore.Contracts;
using RaftStore.Kvctl.Sessions;
using RaftStore.Kvctl.Terminal;

namespace RaftStore.Kvctl.Admin;

/// <summary><c>kvctl member repair</c>: gives a quarantined member the leader's state, and ends its quarantine.</summary>
internal static class MemberRepairCommand
{
    /// <summary>If no node can report progress for this long, the command gives up. The repair itself continues.</summary>
    private static readonly TimeSpan ProgressTimeout = TimeSpan.FromSeconds(60);

    private static readonly TimeSpan RetryDelay = TimeSpan.FromMilliseconds(500);

    public static Command Create()
    {
        var member = new TextArgument("MEMBER", "The quarantined member's name or id.");
        var trust = new FlagOption("--trust-state",
            "Declares the member's own state correct. Use it only if the remaining members all differ and no majority can tell which one is right.");
        var command = new Command("repair",
            "Replaces a quarantined member's state with the leader's. Waits until it serves again. Ctrl-C ends the wait, not the repair.")
        {
            member, trust,
        };
        command.SetAction(isWrite: true, (session, cancellationToken)
            => RunAsync(session, member.GetValue(session), trust.GetValue(session), cancellationToken));
        return command;
    }

    private static async Task<int> RunAsync(Session session, string member, bool trusts, CancellationToken cancellationToken)
    {
        RepairProgress? last = null;

        // Null until a request may have started the repair.
        long? deadlineMs = null;
        while (last is not { IsDone: true })
        {
            try
            {
                RepairProgress now = await session.Client.Members.RepairAsync(member, trusts, cancellationToken);
                deadlineMs = Environment.TickCount64 + (long)ProgressTimeout.TotalMilliseconds;
                if (!now.IsDone && (now.Stage != last?.Stage || now.ReceivedBytes != last.ReceivedBytes))
                {
                    session.Note($"{member}: {Describe(now)}");
                }

                last = now;
            }
            catch (RaftStoreException failure) when (deadlineMs is not null && failure.Type?.EndsWith(":not-quarantined") == true)
            {
                // The member is no longer quarantined, so the repair has finished since the last poll.
                break;
            }
            catch (RaftStoreException failure) when ((deadlineMs is not null || failure.MayHaveBeenApplied()) && failure.Status is (null or >= 500))
            {
                deadlineMs ??= Environment.TickCount64 + (long)session.Timeout.TotalMilliseconds;
                if (Environment.TickCount64 >= deadlineMs)
                {
                    // The last request may have been refused, but an earlier one was not.
                    throw new RaftStoreException(
                        failure.Code, WriteOutcome.Unknown, $"{member} reports no progress. If the repair has begun, it continues.", failure);
                }

                // A repeated request joins a running repair.
                await Task.Delay(RetryDelay, cancellationToken);
            }
        }

        long? index = last is { IsDone: true } or { SnapshotIndex: > 0 } ? last.SnapshotIndex : null;
        string how = index > 0 ? $"it has the leader's state of entry {index}"
            : index == 0 ? "its own state is trusted" : "it is not quarantined";
        session.Print(new(member, index), AdminJson.Default.MemberRepairOutput, $"{member} serves again: {how}\n");
        return ExitCode.Ok;
    }

    private static string Describe(RepairProgress repair) => repair.Stage switch
    {
        "waiting" => "waits for the leader's state",
        "receiving" => $"receives the leader's state, {repair.ReceivedBytes} of {repair.LengthBytes} bytes",
        "loading" => $"loads the leader's state of {repair.LengthBytes} bytes",
        "lifting" => "ends its quarantine",
        _ => repair.Stage,
    };
}
