using Microsoft.Extensions.Logging;

namespace RaftStore.Configuration;

/// <summary>
/// Buffers log messages until the host has a logger. The host loads its configuration before it sets up logging.
/// </summary>
internal sealed class DeferredLogger : ILogger, ILoggerFactory
{
    public const string Category = "RaftStore.Configuration";

    /// <summary>
    /// The maximum number of buffered messages. The buffer is bounded, because it is never drained in a program without
    /// a host.
    /// </summary>
    private const int MaxWaiting = 100;

    private readonly Queue<Action<ILogger>> _waiting = [];
    private volatile ILogger? _target;

    public void Connect(ILoggerFactory loggers)
    {
        ILogger target = loggers.CreateLogger(Category);
        lock (_waiting)
        {
            while (_waiting.TryDequeue(out Action<ILogger>? write))
            {
                write(target);
            }

            _target = target;
        }
    }

    public bool IsEnabled(LogLevel logLevel) => _target?.IsEnabled(logLevel) ?? logLevel >= LogLevel.Information;

    public void Log<TState>(
        LogLevel logLevel,
        EventId eventId,
        TState state,
        Exception? exception,
        Func<TState, Exception?, string> formatter
    )
    {
        lock (_waiting)
        {
            if (_target is { } target)
            {
                target.Log(logLevel, eventId, state, exception, formatter);
            }
            else if (_waiting.Count < MaxWaiting)
            {
                _waiting.Enqueue(later => later.Log(logLevel, eventId, state, exception, formatter));
            }
        }
    }

    public IDisposable? BeginScope<TState>(TState state)
        where TState : notnull => _target?.BeginScope(state);

    ILogger ILoggerFactory.CreateLogger(string categoryName) => this;

    void ILoggerFactory.AddProvider(ILoggerProvider provider) =>
        throw new NotSupportedException("Add providers to the host's logger factory.");

    void IDisposable.Dispose() { }
}
