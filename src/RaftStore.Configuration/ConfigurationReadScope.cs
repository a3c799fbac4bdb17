using Microsoft.Extensions.Configuration.Memory;

namespace RaftStore.Configuration;

/// <summary>Gives the current thread a fixed snapshot of each provider's values. The snapshot is taken at the first read, and lasts until the scope ends. The
/// configuration binder reads one key at a time, so without a scope it could see half of a transaction during a reload.</summary>
/// <remarks>A nested scope ignores the outer scope's values. Reusing the outer scope's snapshot would cause options objects to be cached with stale
/// values.</remarks>
internal sealed class ConfigurationReadScope : IDisposable
{
    [ThreadStatic]
    private static ConfigurationReadScope? _current;

    private readonly ConfigurationReadScope? _outer = _current;
    private Dictionary<object, MemoryConfigurationProvider>? _pinned;

    public static ConfigurationReadScope Begin() => _current = new ConfigurationReadScope();

    /// <summary>Returns the provider's pinned values, or its latest values if this thread has no scope.</summary>
    public static MemoryConfigurationProvider Pin(object provider, MemoryConfigurationProvider latest) =>
        _current is not { } scope || (scope._pinned ??= []).TryAdd(provider, latest) ? latest : scope._pinned[provider];

    public void Dispose() => _current = _outer;
}
