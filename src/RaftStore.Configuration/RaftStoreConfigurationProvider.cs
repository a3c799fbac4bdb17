using System.Diagnostics.CodeAnalysis;
using System.Text.Unicode;
using System.Threading.Channels;
using Microsoft.Extensions.Configuration;
using Microsoft.Extensions.Configuration.Memory;
using Microsoft.Extensions.Logging;
using RaftStore.Client;

namespace RaftStore.Configuration;

/// <summary>Watches a prefix. For each revision in turn, a single loop replaces all values at once and then runs the reload callbacks. Published values are
/// never modified, so readers need no lock.</summary>
[SuppressMessage("Usage", "VSTHRD002", Justification = "Load and Dispose are synchronous. What they wait for runs on the thread pool.")]
internal sealed class RaftStoreConfigurationProvider : ConfigurationProvider, IDisposable
{
    /// <summary>How long to wait before reconnecting to the store after the client reports a failure.</summary>
    private static readonly TimeSpan RetryDelay = TimeSpan.FromSeconds(1);

    /// <summary>How long disposal waits for a slow disk.</summary>
    private static readonly TimeSpan SaveTimeout = TimeSpan.FromSeconds(5);

    private readonly string _prefix;
    private readonly bool _isOptional;
    private readonly RaftStoreClientOptions _clientOptions;
    private readonly ConfigurationCacheFile? _copy;
    private readonly ILogger _log;
    private readonly CancellationTokenSource _disposed = new();
    private readonly TaskCompletionSource _loaded = new(TaskCreationOptions.RunContinuationsAsynchronously);

    /// <summary>The newest values that are not saved yet. A reload never waits for the cache file: if the disk is slow, some revisions are not saved.</summary>
    private readonly Channel<(long Revision, Dictionary<string, string?> Values)> _unsaved =
        Channel.CreateBounded<(long, Dictionary<string, string?>)>(new BoundedChannelOptions(1) { FullMode = BoundedChannelFullMode.DropOldest });

    private MemoryConfigurationProvider _values = Freeze([]);
    private Task? _saving;

    /// <summary>The last revision read from the store. The revision of the cache file is never stored here.</summary>
    private long _revision;

    public RaftStoreConfigurationProvider(string prefix, RaftStoreConfigurationOptions options, RaftStoreClientOptions clientOptions)
    {
        (_prefix, _isOptional, _clientOptions) = (prefix, options.Optional, clientOptions);
        _copy = options.LastGoodCopyPath is { } path ? new ConfigurationCacheFile(path, prefix, clientOptions) : null;
        _log = (clientOptions.LoggerFactory ??= HostLog).CreateLogger(DeferredLogger.Category);
    }

    public DeferredLogger HostLog { get; } = new();

    private MemoryConfigurationProvider Values => ConfigurationReadScope.Pin(this, Volatile.Read(ref _values));

    public override bool TryGet(string key, out string? value) => Values.TryGet(key, out value);

    public override IEnumerable<string> GetChildKeys(IEnumerable<string> earlierKeys, string? parentPath) => Values.GetChildKeys(earlierKeys, parentPath);

    /// <summary>Overrides a value in memory only, as .NET's file providers do. The next reload discards the override.</summary>
    public override void Set(string key, string? value)
    {
        MemoryConfigurationProvider before, after;
        do
        {
            before = Volatile.Read(ref _values);
            after = Freeze(before);
            after.Set(key, value);
        }
        while (Interlocked.CompareExchange(ref _values, after, before) != before);
    }

    /// <summary>Waits for the initial values. Calling this method again does nothing, because the watch keeps the values current.</summary>
    public override void Load()
    {
        if (_saving is null)
        {
            _saving = Task.Run(SaveAsync);
            _ = Task.Run(RunAsync);
        }

        _loaded.Task.GetAwaiter().GetResult();
    }

    /// <summary>Stops the watch loop. Waiting for the loop to end could deadlock, because a reload callback on the loop may call this method.</summary>
    public void Dispose()
    {
        _disposed.Cancel();
        _unsaved.Writer.TryComplete();
        _saving?.Wait(SaveTimeout);
    }

    public override string ToString() => $"RaftStore '{_prefix}'";

    private static MemoryConfigurationProvider Freeze(IEnumerable<KeyValuePair<string, string?>> values) => new(new() { InitialData = values });

    private async Task RunAsync()
    {
        string? reported = null;
        while (!_disposed.IsCancellationRequested)
        {
            long before = _revision;
            try
            {
                await FollowAsync().ConfigureAwait(false);
            }
            catch (Exception e) when (!_loaded.Task.IsCompleted)
            {
                StartWithoutStore(e);
                reported = KindOf(e);
            }
            catch (Exception e)
            {
                // A lasting failure is logged once.
                if (!_disposed.IsCancellationRequested && (reported != KindOf(e) || _revision != before))
                {
                    ConfigurationLog.FollowFailed(_log, _prefix, e);
                    reported = KindOf(e);
                }
            }

            await Task.Delay(RetryDelay, _clientOptions.TimeProvider, _disposed.Token).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
        }

        static string KindOf(Exception e) => e is RaftStoreException failure ? failure.IsTransient ? "outage" : failure.Code.ToString() : e.GetType().Name;
    }

    /// <summary>Loads and watches the values. Each attempt uses a new client, because an existing client would reject the new cluster id after a
    /// restore.</summary>
    private async Task FollowAsync()
    {
        RaftStoreClient client = new(_clientOptions);
        await using (client.ConfigureAwait(false))
        {
            await foreach (StoreView view in client.FollowAsync(_prefix, _disposed.Token).ConfigureAwait(false))
            {
                _disposed.Token.ThrowIfCancellationRequested();

                // If the revision has decreased, the cluster has lost its data. Even a restore from a backup increases the revision. Keep the current
                // configuration.
                if (view.Revision < _revision)
                {
                    throw new InvalidOperationException(
                        $"The store went back from revision {_revision} to {view.Revision}, so it is another cluster. Restart the application to use it.");
                }

                Apply(view);
            }
        }
    }

    private void Apply(StoreView view)
    {
        Dictionary<string, string?> values = ToValues(view);
        _revision = view.Revision;
        Volatile.Write(ref _values, Freeze(values));
        ConfigurationLog.Loaded(_log, _prefix, view.Revision);
        if (!_loaded.Task.IsCompleted)
        {
            // Save the first copy synchronously, so that an unwritable path is noticed at startup and not during the next outage.
            _copy?.Save(view.Revision, values);
            _loaded.SetResult();
            return;
        }

        _unsaved.Writer.TryWrite((view.Revision, values));
        try
        {
            OnReload();
        }
        catch (Exception e)
        {
            // A reload callback threw. The exception does not prevent other reload callbacks from running, and does not unregister any.
            ConfigurationLog.CallbackFailed(_log, _prefix, view.Revision, e);
        }
    }

    /// <summary>Maps keys to paths, ignoring case and treating '/' as ':'. If two keys map to the same path, the last one written wins.</summary>
    private Dictionary<string, string?> ToValues(StoreView view)
    {
        HashSet<ByteSequence> changed = [.. view.Changes.Select(change => change.Entry.Key)];
        Dictionary<string, StoreEntry> winners = new(view.Count, StringComparer.OrdinalIgnoreCase);
        foreach (StoreEntry entry in view.Values.OrderByDescending(entry => entry.ModRevision))
        {
            string key = entry.Key.ToString();
            if (!Utf8.IsValid(entry.Key.Span) || !Utf8.IsValid(entry.Value.Span))
            {
                if (changed.Contains(entry.Key))
                {
                    ConfigurationLog.NotText(_log, key);
                }
            }
            else if (key[_prefix.Length..].Replace('/', ':') is { Length: > 0 } path && !winners.TryAdd(path, entry) && changed.Contains(winners[path].Key))
            {
                ConfigurationLog.Shadowed(_log, key, winners[path].Key.ToString());
            }
        }

        return winners.ToDictionary(winner => winner.Key, string? (winner) => winner.Value.Value.ToString());
    }

    private void StartWithoutStore(Exception failure)
    {
        string message = $"The configuration '{_prefix}' could not be loaded from RaftStore. {failure.Message.TrimEnd('.')}.";
        if (failure is not RaftStoreException { IsTransient: true })
        {
            Fail(new InvalidOperationException(message, failure));
            return;
        }

        try
        {
            CachedConfiguration copy = _copy?.Load() ?? throw new InvalidDataException("To start while the store is down, set LastGoodCopyPath or Optional.");
            Volatile.Write(ref _values, Freeze(copy.Values));
            ConfigurationLog.StartedFromCopy(_log, _prefix, copy.Revision, failure);
            _loaded.SetResult();
        }
        catch (Exception e) when (_isOptional)
        {
            ConfigurationLog.StartedEmpty(_log, _prefix, _copy is null ? failure : new InvalidOperationException($"{message} {e.Message}", failure));
            _loaded.SetResult();
        }
        catch (Exception e)
        {
            Fail(new InvalidOperationException($"{message} {e.Message}", failure));
        }
    }

    /// <summary>Makes <see cref="Load"/> throw. Also stops the background tasks, because nobody will dispose of a provider that failed to load.</summary>
    private void Fail(Exception failure)
    {
        _disposed.Cancel();
        _unsaved.Writer.TryComplete();
        _loaded.SetException(failure);
    }

    private async Task SaveAsync()
    {
        await foreach ((long revision, Dictionary<string, string?> values) in _unsaved.Reader.ReadAllAsync().ConfigureAwait(false))
        {
            try
            {
                _copy?.Save(revision, values);
            }
            catch (InvalidOperationException e)
            {
                ConfigurationLog.SaveFailed(_log, e);
            }
        }
    }
}
