using RaftStore.Client;
using RaftStore.Verification.Operations;

namespace RaftStore.Kvctl.Check;

/// <summary>
/// Watches the keys of a run, and compares the events with the history. Every acknowledged write must appear once, and
/// every value must come from a client.
/// </summary>
internal sealed class WatchEventChecker(RaftStoreClient client, string prefix) : IDisposable
{
    /// <summary>The maximum number of errors in the report.</summary>
    private const int MaxErrors = 10;

    /// <summary>The writes of leases, sessions and locks are not in the history.</summary>
    private readonly string _ignoredPrefix = prefix + CoordinationCheck.Folder;

    /// <summary>The value of each change that the watch has shown; null for a deletion.</summary>
    private readonly Dictionary<(long Revision, string Key), string?> _seen = [];

    private readonly CancellationTokenSource _stop = new();
    private Task _watching = Task.CompletedTask;
    private long _newestRevision;

    /// <summary>Describes the first event that repeated a revision or went back; null if there was none.</summary>
    private string? _orderError;

    /// <summary>The number of changes received.</summary>
    public int Count => _seen.Count;

    /// <summary>Why the watch ended early; null if it did not end early.</summary>
    public string? Problem { get; private set; }

    /// <inheritdoc/>
    public void Dispose() => _stop.Dispose();

    /// <summary>Reads the store's current revision.</summary>
    public async Task<long> ReadRevisionAsync(CancellationToken cancellationToken) =>
        (await client.ListPageAsync(KeyRange.Prefix(prefix), cancellationToken: cancellationToken)).Revision;

    /// <summary>Starts the watch after a known revision, so that it cannot miss the first change of the run.</summary>
    public void Begin(long revision) => _watching = Task.Run(() => WatchAsync(revision + 1), CancellationToken.None);

    /// <summary>Waits until the watch has seen the last acknowledged write, then stops the watch.</summary>
    /// <returns>The errors; empty if the events match the history.</returns>
    public async Task<IReadOnlyList<string>> EndAsync(IReadOnlyList<Operation> history, TimeSpan maxTime)
    {
        Operation[] writes =
        [
            .. history.Where(operation =>
                operation is { IsWrite: true, Outcome: OperationOutcome.Ok, Changed: true, Revision: > 0 }
            ),
        ];
        long last = writes.Length == 0 ? 0 : writes.Max(write => write.Revision);
        using var over = new CancellationTokenSource(maxTime);
        while (Volatile.Read(ref _newestRevision) < last && !_watching.IsCompleted && !over.IsCancellationRequested)
        {
            await CheckContext.DelayAsync(TimeSpan.FromMilliseconds(50), over.Token);
        }

        await _stop.CancelAsync();
#pragma warning disable VSTHRD003 // This object started it.
        await _watching;
#pragma warning restore VSTHRD003
        if (_orderError is not null)
        {
            return [_orderError];
        }

        if (Problem is null && _newestRevision < last)
        {
            Problem = $"the watch has seen revision {_newestRevision}, but not yet {last}";
        }

        // An incomplete watch cannot be compared: every write after its end would look missed.
        return Problem is null ? [.. Errors(history, writes).Take(MaxErrors)] : [];
    }

    private IEnumerable<string> Errors(IReadOnlyList<Operation> history, Operation[] writes)
    {
        foreach (Operation write in writes)
        {
            string? expected = write.Kind == OperationKind.Put ? write.Value : null;
            if (!_seen.TryGetValue((write.Revision, write.Key), out string? value))
            {
                yield return $"the watch missed revision {write.Revision} of {write.Key}";
            }
            else if (value != expected)
            {
                yield return $"the watch showed {value ?? "a deletion"} at revision {write.Revision} of {write.Key}, not {expected ?? "a deletion"}";
            }
        }

        HashSet<(string, string?)> written =
        [
            .. history.Where(operation => operation.Kind == OperationKind.Put).Select(put => (put.Key, put.Value)),
        ];
        foreach (((long revision, string key), string? value) in _seen)
        {
            if (value is null || written.Contains((key, value)))
            {
                continue;
            }

            yield return $"the watch showed {value} at revision {revision} of {key}, which nobody wrote";
        }
    }

    private async Task WatchAsync(long from)
    {
        try
        {
            await foreach (
                WatchUpdate update in client.WatchAsync(
                    KeyRange.Prefix(prefix),
                    new WatchOptions { FromRevision = from },
                    _stop.Token
                )
            )
            {
                if (update.Revision <= _newestRevision)
                {
                    _orderError = $"the watch showed revision {update.Revision} after {_newestRevision}";
                    return;
                }

                foreach (KeyChange change in update.Changes)
                {
                    string? value =
                        change.Kind == KeyChangeKind.Put ? Encoding.UTF8.GetString(change.Entry.Value.Span) : null;
                    string key = Encoding.UTF8.GetString(change.Entry.Key.Span);
                    if (!key.StartsWith(_ignoredPrefix))
                    {
                        _seen.Add((update.Revision, key), value);
                    }
                }

                Volatile.Write(ref _newestRevision, update.Revision);
            }
        }
        catch (OperationCanceledException)
        {
            // The run is over.
        }
        catch (RaftStoreException refused)
        {
            Problem = $"the watch ended: {refused.Message}";
        }
    }
}
