using RaftStore.Etcd;
using RaftStore.Kvctl.Sessions;
using RaftStore.Kvctl.Terminal;

namespace RaftStore.Kvctl.Migration;

/// <summary><c>kvctl import --from-etcd</c>: copies a running etcd cluster, and keeps copying its changes until the clients have moved to the new
/// store.</summary>
internal static class EtcdImportCommand
{
    private const int DifferencesShown = 10;

    /// <param name="session">The target cluster.</param>
    /// <param name="options">The options of the import.</param>
    /// <param name="cancellationToken">Cancelled by Ctrl-C, which starts the cutover.</param>
    public static async Task<int> RunAsync(Session session, EtcdImportOptions options, CancellationToken cancellationToken)
    {
        EtcdKeyRange range = EtcdKeyRange.OfPrefix(options.Prefix);
        EtcdCredentials credentials = EtcdCredentials.Read(session.Io.Environment);
        using EtcdClient source = new(options.Source, credentials, session.Timeout);
        using EtcdClient target = new(session.Endpoints, EtcdCredentials.Of(session), session.Timeout);
        LeaseMirror leases = new(source, target, copiesUnused: options.Prefix.Length == 0);
        EtcdImport import = new(session, source, target, range, leases);

        // A role could reach beyond the prefix, into keys that the target holds for others.
        AccountImport? accounts = options.Prefix.Length == 0 ? new(session, source, target, credentials.User) : null;
        using CancellationTokenSource end = new();
        Task background = Task.CompletedTask;
        try
        {
            (long revision, bool hasHistory) = await CheckStoresAsync(session, source, target, range, cancellationToken);
            if (hasHistory && !await options.Yes.ConfirmHistoryLossAsync(session, $"the whole history of {target.Name}", cancellationToken))
            {
                return ExitCode.NotFound;
            }

            await using IRevisionFeed revisions = source.Watch(range, new RevisionAssembler(after: revision));
            ChangeFeed feed = new(revisions);
            using var copying = CancellationTokenSource.CreateLinkedTokenSource(cancellationToken);
            Task renewing = KeepAliveAsync(leases, copying, end.Token);
            background = renewing;
            try
            {
                await import.CopyAsync(feed, revision, options.DeletesOthers, copying.Token);
                if (!options.IsOnce)
                {
                    await CopyAccountsAsync(session, accounts, copying.Token);
                    session.Note($"copied {TextFormat.Count(import.Copied, "key")} and {TextFormat.Count(leases.Count, "lease")}; following the changes. "
                        + "Stop the programs that write to etcd, press Ctrl-C here, and start them with the new address");
                    await import.FollowAsync(feed, copying.Token);
                }
            }
            catch (OperationCanceledException) when (!cancellationToken.IsCancellationRequested)
            {
                await renewing;
            }

            if (renewing.IsFaulted)
            {
                await renewing;
            }

            session.Note("comparing both stores; press Ctrl-C again to stop");
            using CancellationTokenSource abort = new();
            using PosixSignalRegistration again = PosixSignalRegistration.Create(PosixSignal.SIGINT, _ => abort.Cancel());
            await CopyAccountsAsync(session, accounts, abort.Token);
            List<ComparedKey> different = await import.CompareAsync(feed, abort.Token);
            bool isWrittenTo = !await import.TryFinishAsync(feed, abort.Token);
            return Report(session, new(import.Copied, leases.Count, feed.Seen, different.Count, isWrittenTo, accounts?.Output), different, options.IsOnce);
        }
        catch (EtcdException e)
        {
            session.Note($"import: {e.Message}");
            return e.IsDenied ? ExitCode.Denied : e.Code == Grpc.Core.StatusCode.InvalidArgument ? ExitCode.Usage : ExitCode.Unavailable;
        }
        finally
        {
            await end.CancelAsync();
            await background.ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
        }
    }

    /// <summary>Checks that the stores are two clusters, and warns if the target is less protected.</summary>
    /// <returns>The source's revision, and whether the target has ever been written to.</returns>
    private static async Task<(long Revision, bool HasHistory)> CheckStoresAsync(
        Session session, EtcdClient source, EtcdClient target, EtcdKeyRange range, CancellationToken cancellationToken)
    {
        RangeResponse first = await source.CallAsync(EtcdMethods.Range, range.ToRequest(limit: 1, keysOnly: true), cancellationToken);
        RangeResponse targetFirst = await target.CallAsync(EtcdMethods.Range, range.ToRequest(limit: 1, keysOnly: true), cancellationToken);
        if (first.Header!.ClusterId == targetFirst.Header!.ClusterId)
        {
            throw new UsageException($"{source.Name} and {target.Name} are the same cluster; say with --endpoints where to copy to");
        }

        Protections protections = await ProtectionCheck.ReadAsync(source, cancellationToken);
        (await ProtectionCheck.WarningsAsync(protections, target, cancellationToken)).ForEach(session.Note);
        return (first.Header.Revision, targetFirst.Header.Revision > 1);
    }

    private static Task CopyAccountsAsync(Session session, AccountImport? accounts, CancellationToken cancellationToken)
    {
        if (accounts is null)
        {
            session.Note("with --prefix, users and roles are not copied: if etcd has any, create them here too");
        }

        return accounts?.CopyAsync(cancellationToken) ?? Task.CompletedTask;
    }

    /// <summary>Renews the leases. If a lease cannot be renewed, the import stops copying.</summary>
    private static async Task KeepAliveAsync(LeaseMirror leases, CancellationTokenSource copying, CancellationToken cancellationToken)
    {
        try
        {
            await leases.KeepAliveAsync(cancellationToken);
        }
        catch (EtcdException)
        {
            await copying.CancelAsync();
            throw;
        }
    }

    private static int Report(Session session, EtcdImportOutput result, List<ComparedKey> different, bool isOnce)
    {
        foreach (ComparedKey pair in different.Take(DifferencesShown))
        {
            string how = pair.Left is null ? "only the cluster has it" : pair.Right is null ? "only etcd has it"
                : pair.Left.Lease != pair.Right.Lease ? "its lease differs" : "its value differs";
            session.Note($"'{TerminalEscaper.Line(pair.Key.Span)}': {how}");
        }

        if (result.StillWritten)
        {
            session.Note("something still writes to etcd, and its latest changes are not copied. Stop it, and run the same command again, with --delete");
        }

        string verdict = result switch
        {
            { Different: > 0 } => $"{TextFormat.Count(different.Count, "key")} differ. Does something still write to one of them?",
            { StillWritten: true } => "etcd has changed since",
            { Accounts.Outdated: true } => "the keys are equal, but users or roles changed in etcd after they were copied. See the warnings above",
            { Accounts.Problems.Count: > 0 } => "the keys of both stores are equal, but not their users and roles. See the warnings above",
            _ => "both stores are equal",
        };
        session.Print(result, MigrationJson.Default.EtcdImportOutput,
            $"{TextFormat.Count(result.Keys, "key")} copied, {TextFormat.Count(result.Changes, "change")} followed, "
                + $"{TextFormat.Count(result.Leases, "lease")}; {verdict}\n");
        return different.Count == 0 && (isOnce || !result.StillWritten) && result.Accounts?.Outdated != true ? ExitCode.Ok : ExitCode.CheckFailed;
    }
}

/// <summary>The options of an import from etcd.</summary>
/// <param name="Source">The endpoints of the etcd cluster.</param>
/// <param name="Prefix">Only keys with this prefix are copied.</param>
/// <param name="IsOnce">Whether to stop as soon as everything is copied.</param>
/// <param name="DeletesOthers">Whether to delete keys that etcd does not have.</param>
internal sealed record EtcdImportOptions(IReadOnlyList<Uri> Source, byte[] Prefix, bool IsOnce, bool DeletesOthers, YesOption Yes);
