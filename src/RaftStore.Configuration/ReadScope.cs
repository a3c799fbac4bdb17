using Microsoft.Extensions.Configuration.Memory;

namespace RaftStore.Configuration;

/// <summary>While a scope is open, its thread keeps reading the values that it first saw of each provider. The binder reads key by key, so without a scope a
/// reload could give it half of a transaction.</summary>
/// <remarks>A nested scope starts afresh. Options that are created within it are cached, and must not inherit the older values of the outer scope.</remarks>
internal sealed class ReadScope : IDisposable
{
    [ThreadStatic]
    private static ReadScope? _current;

    private readonly ReadScope? _outer = _current;
    private Dictionary<object, MemoryConfigurationProvider>? _pinned;

    public static ReadScope Begin() => _current = new ReadScope();

    /// <summary>The values that this thread must read from a provider.</summary>
    public static MemoryConfigurationProvider Pin(object provider, MemoryConfigurationProvider latest) =>
        _current is not { } scope || (scope._pinned ??= []).TryAdd(provider, latest) ? latest : scope._pinned[provider];

    public void Dispose() => _current = _outer;
}
