using RaftStore.Kvctl.Migration;
using RaftStore.Kvctl.Mirroring;
using RaftStore.Kvctl.Sessions;

namespace RaftStore.Kvctl.Check;

/// <summary>The result of checking a mirror.</summary>
/// <param name="Starts">How many mirrors were started.</param>
/// <param name="Comparisons">How many times the destination was compared with the source.</param>
/// <param name="Errors">The errors found.</param>
internal sealed record MirrorCheckResult(int Starts, int Comparisons, IReadOnlyList<string> Errors);

/// <summary>Mirrors the keys of a run into another cluster. Mirrors are aborted at random times, and two may run at once. After each abort, the destination
/// must equal the source at the checkpoint's revision.</summary>
internal sealed class MirrorCheck : IDisposable
{
    private const int MaxLifetimeMs = 2000;

    private readonly EtcdClient _from;
    private readonly EtcdClient _to;
    private readonly MirroredPrefix _source;
    private readonly MirrorDestination _destination;
    private readonly Random _random;
    private readonly List<string> _errors = [];
    private int _starts;
    private int _comparisons;

    /// <param name="nodes">The members of the source cluster.</param>
    public MirrorCheck(Session session, CheckRunOptions options, IEnumerable<CheckTargetNode> nodes)
    {
        byte[] prefix = Session.KeyBytes("prefix", options.Prefix);
        _from = SourceOptions.Connect(session, [.. nodes.Select(node => node.Endpoint)], EtcdCredentials.Of(session));
        _to = SourceOptions.Connect(session, options.MirrorTo, EtcdCredentials.Of(session));
        (_source, _destination, _random) = (new MirrorSource(_from, prefix), new MirrorDestination(_to, prefix), new Random(options.Seed));
    }

    /// <inheritdoc/>
    public void Dispose()
    {
        _from.Dispose();
        _to.Dispose();
    }

    /// <summary>Repeatedly starts mirrors, aborts them and compares both clusters, until the token is cancelled.</summary>
    public async Task RunAsync(CancellationToken stop)
    {
        while (!stop.IsCancellationRequested && _errors.Count == 0)
        {
            using var aborted = CancellationTokenSource.CreateLinkedTokenSource(stop);
            List<Task> mirrors = [];
            for (int count = _random.Next(1, 3); mirrors.Count < count;)
            {
                mirrors.Add(MirrorAsync(aborted.Token));
                await CheckContext.DelayAsync(TimeSpan.FromMilliseconds(_random.Next(MaxLifetimeMs)), stop);
            }

            await aborted.CancelAsync();
            await Task.WhenAll(mirrors);

            // Ignore exceptions: a fault may prevent the comparison, or the initial copy may still be incomplete.
            await CompareAsync(stop).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
        }
    }

    /// <summary>Runs a final mirror until it catches up, compares both clusters, and cleans up the destination.</summary>
    public async Task<MirrorCheckResult> EndAsync(TimeSpan maxTime, bool keepsKeys)
    {
        using CancellationTokenSource end = new();
        Task mirroring = MirrorAsync(end.Token);
        try
        {
            await MirrorCutover.CatchUpAsync(_source, _destination, maxTime, end.Token);
            await CompareAsync(end.Token);
            await MirrorCutover.FenceAsync(_destination, acceptsIncomplete: false, end.Token);
            if (!keepsKeys)
            {
                await _destination.DeleteAsync(end.Token);
            }
        }
        catch (Exception e) when (e is MirrorException or EtcdException)
        {
            Fail(e.Message);
        }

        await end.CancelAsync();
        await mirroring;
        return new MirrorCheckResult(_starts, _comparisons, _errors);
    }

    private async Task MirrorAsync(CancellationToken abort)
    {
        string owner = $"check-{++_starts}";
        await using PrefixMirror mirror = new(_source, _destination, new MirrorOptions(owner, AllowsSplit: false));
        try
        {
            await mirror.RunAsync(abort);
        }
        catch (MirrorException e) when (!mirror.IsFenced)
        {
            Fail(e.Message);
        }
        catch (Exception e) when (e is MirrorException or EtcdException or OperationCanceledException)
        {
            // The mirror lost its ownership of the checkpoint, was aborted, or could not start because of a fault. If mirroring never succeeds, EndAsync
            // reports an error.
        }
    }

    private async Task CompareAsync(CancellationToken cancellationToken)
    {
        MirrorComparison result = await MirrorCutover.CompareAsync(_source, _destination, isIdle: false, cancellationToken);
        _comparisons++;
        result.Examples.ForEach(example => Fail($"at revision {result.Revision}, {example}"));
    }

    private void Fail(string error)
    {
        lock (_errors)
        {
            _errors.Add($"The mirror failed: {error}.");
        }
    }
}
