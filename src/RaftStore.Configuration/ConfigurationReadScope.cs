namespace RaftStore.Configuration;

/// <summary>
/// Gives the current thread a fixed snapshot of each provider's values. A provider's values are captured when the
/// thread first reads them, and stay fixed until the scope ends. The configuration binder reads one key at a time, so
/// without a scope it could see half of a transaction during a reload.
/// </summary>
/// <remarks>
/// A nested scope takes its own snapshot. If a nested scope reused the outer snapshot, options objects could be built
/// from stale values and then cached.
/// </remarks>
internal sealed class ConfigurationReadScope : IDisposable
{
    [ThreadStatic]
    private static ConfigurationReadScope? _current;

    private readonly ConfigurationReadScope? _outer = _current;
    private Dictionary<object, ConfigurationSnapshot>? _pinned;
    private bool _isTrial;

    /// <summary>True if the innermost scope is from <see cref="BeginTrial"/>.</summary>
    public static bool IsInTrial => _current is { _isTrial: true };

    public static ConfigurationReadScope Begin() => _current = new ConfigurationReadScope();

    /// <summary>Begins a scope in which a provider has values that are not published.</summary>
    public static ConfigurationReadScope BeginTrial(object provider, ConfigurationSnapshot candidate) =>
        _current = new ConfigurationReadScope
        {
            _isTrial = true,
            _pinned = new() { [provider] = candidate },
        };

    /// <summary>
    /// Returns the current scope's snapshot of the provider's values. Outside a scope, returns the latest values.
    /// </summary>
    public static ConfigurationSnapshot Pin(object provider, ConfigurationSnapshot latest) =>
        _current is not { } scope || (scope._pinned ??= []).TryAdd(provider, latest) ? latest : scope._pinned[provider];

    public void Dispose() => _current = _outer;
}
