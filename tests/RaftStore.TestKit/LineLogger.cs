using System.Collections.Concurrent;
using Microsoft.Extensions.Logging;

namespace RaftStore.TestKit;

/// <summary>Keeps log lines in memory, each with the message of its exception. Any thread may use it.</summary>
public sealed class LineLogger : ILogger, ILoggerFactory, ILoggerProvider
{
    /// <summary>Every line so far, the oldest first.</summary>
    public ConcurrentQueue<string> Lines { get; } = [];

    public IDisposable? BeginScope<TState>(TState state)
        where TState : notnull => null;

    public bool IsEnabled(LogLevel logLevel) => true;

    public void Log<TState>(
        LogLevel logLevel,
        EventId eventId,
        TState state,
        Exception? exception,
        Func<TState, Exception?, string> formatter
    ) => Lines.Enqueue($"{formatter(state, exception)} {exception?.Message}".TrimEnd());

    public ILogger CreateLogger(string categoryName) => this;

    public void AddProvider(ILoggerProvider provider) { }

    public override string ToString() => string.Join('\n', Lines);

    public void Dispose() { }
}
