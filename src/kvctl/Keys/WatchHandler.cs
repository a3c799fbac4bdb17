using System.ComponentModel;
using System.Diagnostics;
using System.Threading.Channels;
using RaftStore.Client;
using RaftStore.Kvctl.Locks;
using RaftStore.Kvctl.Sessions;
using RaftStore.Kvctl.Terminal;

namespace RaftStore.Kvctl.Keys;

/// <summary>
/// Runs the command of <c>kvctl watch</c> after changes. All changes that arrive during a run cause one more run.
/// </summary>
internal static class WatchHandler
{
    private const string RevisionVariable = "KVCTL_REVISION";

    /// <returns>
    /// The exit code if the command cannot be run. Otherwise only cancellation or an error ends this.
    /// </returns>
    public static async Task<int> RunAsync(
        Session session,
        ProcessStartInfo start,
        KeyRange range,
        long? from,
        CancellationToken cancellationToken
    )
    {
        var due = Channel.CreateBounded<long>(
            new BoundedChannelOptions(1) { FullMode = BoundedChannelFullMode.DropOldest }
        );
        try
        {
            start.FileName = ProgramPath.Find(start.FileName);
            _ = WatchAsync(session.Client, range, from, due.Writer, cancellationToken);
            await foreach (long revision in due.Reader.ReadAllAsync(cancellationToken))
            {
                cancellationToken.ThrowIfCancellationRequested();
                start.Environment[RevisionVariable] = $"{revision}";
                if (
                    await ChildProcess.RunAsync(start, cancellationToken, lost: CancellationToken.None)
                    is not 0
                        and var code
                )
                {
                    session.Note($"the command for revision {revision} exited with {code}");
                }
            }

            return ExitCode.Ok;
        }
        catch (Win32Exception failure)
        {
            return ChildProcess.ReportCannotRun(session, start.FileName, failure);
        }
    }

    /// <summary>Reports revisions, and passes its own error on to the channel's reader.</summary>
    private static async Task WatchAsync(
        RaftStoreClient client,
        KeyRange range,
        long? from,
        ChannelWriter<long> due,
        CancellationToken cancellationToken
    )
    {
        try
        {
            while (true)
            {
                try
                {
                    WatchOptions options = new() { FromRevision = from, KeysOnly = true };
                    await foreach (WatchUpdate update in client.WatchAsync(range, options, cancellationToken))
                    {
                        due.TryWrite(update.Revision);
                    }
                }
                catch (RaftStoreException missed) when (missed.Code == RaftStoreErrorCode.Compacted)
                {
                    // The missed revisions may have had a change.
                    from = await client.GetRevisionAsync(cancellationToken) + 1;
                    due.TryWrite(from.Value - 1);
                }
            }
        }
        catch (Exception failure)
        {
            due.Complete(failure);
        }
    }
}
