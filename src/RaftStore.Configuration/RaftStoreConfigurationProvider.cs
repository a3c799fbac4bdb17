using System.Diagnostics.CodeAnalysis;
using System.Threading.Channels;
using Microsoft.Extensions.Configuration;
using Microsoft.Extensions.Logging;
using Microsoft.Extensions.Options;
using Microsoft.Extensions.Primitives;
using RaftStore.Client;

namespace RaftStore.Configuration;

/// <summary>
/// Provides the keys of a prefix as live configuration, with three loops. The first follows the store. The second
/// replaces all values at once, and then runs the reload callbacks. The third saves the values to a cache file, the
/// last good copy. A loop that is behind skips to the newest revision. Published values are never modified, so readers
/// need no lock.
/// </summary>
/// <remarks>
/// The loops are <see cref="RunAsync"/>, <see cref="ReloadAsync"/> and <see cref="SaveAsync"/>, in this order. While
/// <see cref="Load"/> waits, the first loop also applies and saves the values, so that failures reach the caller. If
/// the store cannot be read then, the provider starts from the last good copy, or empty if it is optional, and keeps
/// trying.
/// </remarks>
[SuppressMessage(
    "Usage",
    "VSTHRD002",
    Justification = "Load and Dispose are synchronous. What they wait for runs on the thread pool."
)]
internal sealed class RaftStoreConfigurationProvider : ConfigurationProvider, IDisposable
{
    /// <summary>How long to wait before reconnecting to the store after the client reports a failure.</summary>
    private static readonly TimeSpan RetryDelay = TimeSpan.FromSeconds(1);

    /// <summary>How long disposal waits for a slow disk.</summary>
    private static readonly TimeSpan SaveTimeout = TimeSpan.FromSeconds(5);

    private readonly string _prefix;
    private readonly bool _isOptional;
    private readonly RaftStoreClientOptions _clientOptions;
    private readonly ConfigurationCacheFile? _file;
    private readonly ConfigurationMapper _mapper;
    private readonly ILogger _log;
    private readonly CancellationTokenSource _disposed = new();

    /// <summary>Completes when <see cref="Load"/> may return, or fails with the exception that it throws.</summary>
    private readonly TaskCompletionSource _loaded = new(TaskCreationOptions.RunContinuationsAsynchronously);

    /// <summary>Signals that <see cref="_newest"/> must be applied.</summary>
    private readonly Channel<bool> _unapplied = NewestOnly<bool>();
    private readonly Channel<LoadedConfiguration> _unsaved = NewestOnly<LoadedConfiguration>();
    private readonly object _publishing = new();

    /// <summary>Completes when the host is built; null without validation.</summary>
    private readonly TaskCompletionSource<OptionsValidator>? _validator;

    /// <summary>The store's first values and the last good copy, while they wait for the host's validation.</summary>
    private (LoadedConfiguration Loaded, LoadedConfiguration? Copy)? _unvalidated;

    /// <summary>The newest revision from the store. Guarded by <see cref="_publishing"/>.</summary>
    private (StoreView View, ClusterPosition Cluster) _newest;

    /// <summary>
    /// The keys that have changed since the mapper last ran; null if unknown. Guarded by the same lock.
    /// </summary>
    private HashSet<ByteSequence>? _changed;

    private volatile ConfigurationSnapshot _snapshot = ConfigurationSnapshot.Copy([]);
    private Task? _saving; // null until Load has started the loops

    public RaftStoreConfigurationProvider(
        string prefix,
        RaftStoreConfigurationOptions options,
        RaftStoreClientOptions clientOptions
    )
    {
        _prefix = prefix;
        _isOptional = options.Optional;
        _validator = options.ValidateOptions ? new(TaskCreationOptions.RunContinuationsAsynchronously) : null;
        _clientOptions = clientOptions;
        _file = options.LastGoodCopyPath is { } path ? new ConfigurationCacheFile(path, prefix, clientOptions) : null;
        clientOptions.LoggerFactory ??= HostLog;
        _log = clientOptions.LoggerFactory.CreateLogger(DeferredLogger.Category);
        _mapper = new ConfigurationMapper(prefix, options, _log);
    }

    /// <summary>
    /// Passes log lines on to the host's logger, which does not exist yet while the configuration is loaded.
    /// </summary>
    public DeferredLogger HostLog { get; } = new();

    public bool Validates => _validator is not null;

    /// <summary>Why the newest revision is not applied; null if it is.</summary>
    public string? Rejection { get; private set; }

    /// <summary>The current values, or within a read scope, the values that the scope saw first.</summary>
    private ConfigurationSnapshot Snapshot => ConfigurationReadScope.Pin(this, _snapshot);

    public override bool TryGet(string key, out string? value) => Snapshot.TryGet(key, out value);

    public override IEnumerable<string> GetChildKeys(IEnumerable<string> earlierKeys, string? parentPath) =>
        Snapshot.GetChildKeys(earlierKeys, parentPath);

    /// <summary>
    /// Overrides a value in memory only, as .NET's file providers do. The next reload discards the override.
    /// </summary>
    public override void Set(string key, string? value)
    {
        lock (_publishing)
        {
            Publish(_snapshot.With([key], _ => new(key, value)));
        }
    }

    /// <summary>
    /// Waits for the initial values. Calling this method again does nothing, because the watch keeps the values
    /// current.
    /// </summary>
    public override void Load()
    {
        if (_saving is null)
        {
            _saving = Task.Run(SaveAsync);
            _ = Task.Run(ReloadAsync);
            _ = Task.Run(RunAsync);
        }

        _loaded.Task.GetAwaiter().GetResult();
    }

    /// <summary>
    /// Stops the loops. Waiting for the reload loop could deadlock, because a reload callback may call this method.
    /// </summary>
    public void Dispose()
    {
        Stop();
        _saving?.Wait(SaveTimeout);
    }

    /// <summary>Replaces the store's first values by the last good copy, if only the copy is valid.</summary>
    public void FallBackIfInvalid(OptionsValidator validator)
    {
        if (_unvalidated is var (loaded, copy) && (copy is not null || _isOptional))
        {
            ConfigurationSnapshot fallback = ConfigurationSnapshot.Copy(copy?.Values ?? []);
            if (
                FindRejection(validator, loaded.Cluster, ConfigurationSnapshot.Copy(loaded.Values), fallback.Values)
                    is { } rejection
                && validator.FindFault(this, fallback, []) is null
            )
            {
                _unvalidated = null;
                Reject(rejection);
                Publish(fallback);
                OnReload();
            }
        }
    }

    /// <summary>Saves the store's first values, and lets later revisions through.</summary>
    /// <param name="root">The configuration that this provider is a part of.</param>
    /// <exception cref="InvalidOperationException">The first values are invalid, or cannot be saved.</exception>
    public void BeginValidation(OptionsValidator validator, IConfiguration root)
    {
        if (_unvalidated is var (loaded, copy))
        {
            if (
                FindRejection(
                    validator,
                    loaded.Cluster,
                    ConfigurationSnapshot.Copy(loaded.Values),
                    ConfigurationSnapshot.Copy(copy?.Values ?? []).Values
                ) is
                { } rejection
            )
            {
                Stop();
                throw new InvalidOperationException($"{rejection} There is no valid last good copy.");
            }

            _unvalidated = null;
            _file?.Save(loaded);
        }

        // Another source may bring what a rejected revision lacks.
        ChangeToken.OnChange(root.GetReloadToken, () =>
        {
            lock (_publishing)
            {
                _ = Rejection is not null && _unapplied.Writer.TryWrite(true);
            }
        });
        _validator!.TrySetResult(validator);
    }

    public override string ToString() => $"RaftStore '{_prefix}'";

    private static Channel<T> NewestOnly<T>() =>
        Channel.CreateBounded<T>(new BoundedChannelOptions(1) { FullMode = BoundedChannelFullMode.DropOldest });

    /// <summary>Classifies a failure, so that repeated failures of one kind are logged only once.</summary>
    private static string KindOf(Exception e)
    {
        if (e is not RaftStoreException failure)
        {
            return e.GetType().Name;
        }

        return failure.IsTransient ? "outage" : failure.Code.ToString();
    }

    private void Stop()
    {
        _disposed.Cancel();
        _unapplied.Writer.TryComplete();
        _unsaved.Writer.TryComplete();
    }

    private void Publish(ConfigurationSnapshot snapshot)
    {
        lock (_publishing)
        {
            // Microsoft.FeatureManagement reads Data by reflection, and keeps the dictionary until the next reload.
            _snapshot = snapshot;
            Data = snapshot.Values;
        }
    }

    private async Task RunAsync()
    {
        LoadedConfiguration? copy = null;
        try
        {
            copy = _file?.TryLoad();
            _mapper.Remember(copy?.Json ?? []);
            await FollowAsync(copy, reported: null).ConfigureAwait(false);
        }
        catch (Exception e)
        {
            if (TryStartWithoutStore(copy, e))
            {
                // From here on, only the copy's cluster or a restore of it may replace the copy's values.
                if (copy is { Values.Count: > 0 })
                {
                    _clientOptions.LastSeenCluster = copy.Cluster;
                }

                await FollowAsync(copy: null, KindOf(e)).ConfigureAwait(false);
            }
        }
    }

    /// <summary>
    /// Follows the store until disposal. It uses one client, which refuses an unrelated cluster. Throws only while
    /// <see cref="Load"/> waits.
    /// </summary>
    /// <param name="copy">The last good copy, if <see cref="Load"/> waits.</param>
    /// <param name="reported">The kind of failure that was logged last. A lasting failure is logged once.</param>
    private async Task FollowAsync(LoadedConfiguration? copy, string? reported)
    {
        RaftStoreClient? client = null;
        try
        {
            while (!_disposed.IsCancellationRequested)
            {
                try
                {
                    client ??= new RaftStoreClient(_clientOptions);
                    bool isFirst = true;
                    await foreach (StoreView view in client.FollowAsync(_prefix, _disposed.Token).ConfigureAwait(false))
                    {
                        Receive(view, client.Cluster! with { Revision = view.Revision }, copy, isFirst);
                        isFirst = false;
                        reported = null;
                    }
                }
                catch (Exception e) when (_loaded.Task.IsCompleted)
                {
                    if (!_disposed.IsCancellationRequested && reported != KindOf(e))
                    {
                        ConfigurationLog.FollowFailed(_log, _prefix, e);
                        reported = KindOf(e);
                    }
                }

                await Task.Delay(RetryDelay, _clientOptions.TimeProvider, _disposed.Token)
                    .ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
            }
        }
        finally
        {
            if (client is not null)
            {
                await client.DisposeAsync().ConfigureAwait(false);
            }
        }
    }

    /// <param name="isFirst">True if the view does not follow another, so that its changes name no deleted key.</param>
    private void Receive(StoreView view, ClusterPosition cluster, LoadedConfiguration? copy, bool isFirst)
    {
        lock (_publishing)
        {
            _newest = (view, cluster);
            if (_loaded.Task.IsCompleted)
            {
                // Keys that come and go must not pile up while a reload callback is stuck.
                if (isFirst || _changed?.Count > view.Count)
                {
                    _changed = null;
                }

                _changed?.UnionWith(view.Changes.Select(change => change.Entry.Key));
                _unapplied.Writer.TryWrite(true);
                return;
            }
        }

        // At startup, another cluster's values may replace the copy, unless that cluster has no keys below the prefix.
        if (
            view.Count == 0
            && (
                _file is { IsUnreadable: true }
                || (
                    copy is { Values.Count: > 0, Cluster: var old }
                    && (old.ClusterId != cluster.ClusterId || old.Revision > cluster.Revision)
                )
            )
        )
        {
            throw new EmptyClusterException(
                $"The cluster has no keys below '{_prefix}', and may not be the one that the last good copy came from. Restore "
                    + "the cluster, or put the keys and restart the application. To start without values, delete the copy."
            );
        }

        // Save the first copy synchronously, so that an unwritable path is noticed at startup and not during the next
        // outage.
        ConfigurationSnapshot snapshot = _mapper.Map(view, changed: null, isStrict: !_isOptional);
        LoadedConfiguration loaded = new(cluster, snapshot.Values, _mapper.ValidJson);
        _changed = [];
        Apply(snapshot, cluster);
        if (Validates)
        {
            _unvalidated = (loaded, copy);
        }
        else
        {
            _file?.Save(loaded);
        }

        _loaded.SetResult();
    }

    private void Apply(ConfigurationSnapshot snapshot, ClusterPosition cluster)
    {
        Rejection = null;
        Publish(snapshot);
        ConfigurationLog.Loaded(_log, _prefix, cluster.Revision);
    }

    private string? FindRejection(
        OptionsValidator? validator,
        ClusterPosition cluster,
        ConfigurationSnapshot candidate,
        Dictionary<string, string?> valid
    ) =>
        validator?.FindFault(this, candidate, valid) is { } fault
            ? FormattableString.Invariant(
                $"Revision {cluster.Revision} of the configuration '{_prefix}' is rejected: {fault}"
            )
            : null;

    /// <summary>Maps the newest revision.</summary>
    private ConfigurationSnapshot MapNewest(out ClusterPosition cluster)
    {
        StoreView view;
        HashSet<ByteSequence>? changed;
        lock (_publishing)
        {
            // A revision may have come since the signal was read. Its own signal would apply it a second time.
            _unapplied.Reader.TryRead(out _);
            (view, cluster) = _newest;
            changed = _changed;
            _changed = [];
        }

        try
        {
            return _mapper.Map(view, changed, isStrict: false);
        }
        catch
        {
            lock (_publishing)
            {
                _changed = null;
            }

            throw;
        }
    }

    private void Reject(string rejection)
    {
        Rejection = rejection;
        ConfigurationLog.Rejected(_log, rejection);
    }

    /// <summary>Lets <see cref="Load"/> return with the copy or without values, or makes it throw.</summary>
    private bool TryStartWithoutStore(LoadedConfiguration? copy, Exception failure)
    {
        string message =
            $"The configuration '{_prefix}' could not be loaded from RaftStore. {failure.Message.TrimEnd('.')}.";
        string withReason =
            $"{message} {_file?.Problem ?? "To start while the store is down, set LastGoodCopyPath or Optional."}";

        // An outage, or the wrong cluster, permits a start without the store. Other failures, such as a refused login
        // or invalid JSON, stop the application.
        bool mayFallBack =
            failure is RaftStoreException { IsTransient: true } or EmptyClusterException
            || (copy is not null && failure is RaftStoreException { Code: RaftStoreErrorCode.WrongCluster });
        if (!mayFallBack || (copy is null && !_isOptional))
        {
            // Nobody will dispose of a provider that failed to load.
            Stop();
            _loaded.TrySetException(new InvalidOperationException(mayFallBack ? withReason : message, failure));
            return false;
        }

        if (copy is null)
        {
            ConfigurationLog.StartedEmpty(
                _log,
                _prefix,
                _file is null ? failure : new InvalidOperationException(withReason, failure)
            );
        }
        else
        {
            Publish(ConfigurationSnapshot.Copy(copy.Values));
            ConfigurationLog.StartedFromCopy(_log, _prefix, copy.Cluster.Revision, failure);
        }

        return _loaded.TrySetResult();
    }

    private async Task ReloadAsync()
    {
        OptionsValidator? validator = _validator is null
            ? null
            : await _validator.Task.WaitAsync(_disposed.Token).ConfigureAwait(false);
        await foreach (bool _ in _unapplied.Reader.ReadAllAsync().ConfigureAwait(false))
        {
            ClusterPosition? cluster = null;
            try
            {
                if (_disposed.IsCancellationRequested)
                {
                    return;
                }

                ConfigurationSnapshot snapshot = MapNewest(out cluster);
                if (FindRejection(validator, cluster, snapshot, _snapshot.Values) is { } rejection)
                {
                    Reject(rejection);
                    continue;
                }

                Apply(snapshot, cluster);
                _unsaved.Writer.TryWrite(new(cluster, snapshot.Values, _mapper.ValidJson));
                try
                {
                    OnReload();
                }
                catch (AggregateException e) when (Validates && e.GetBaseException() is OptionsValidationException)
                {
                    // The revision is valid, so one class was validated against another that had not reloaded yet.
                    OnReload();
                }
            }
            catch (Exception e)
            {
                // A reload callback threw. The exception does not prevent other reload callbacks from running, and does
                // not unregister any.
                ConfigurationLog.CallbackFailed(_log, _prefix, cluster?.Revision ?? 0, e);
            }
        }
    }

    private async Task SaveAsync()
    {
        await foreach (LoadedConfiguration loaded in _unsaved.Reader.ReadAllAsync().ConfigureAwait(false))
        {
            try
            {
                _file?.Save(loaded);
            }
            catch (InvalidOperationException e)
            {
                ConfigurationLog.SaveFailed(_log, e);
            }
        }
    }

    private sealed class EmptyClusterException(string message) : Exception(message);
}
