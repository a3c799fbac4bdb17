using System.Text;
using Microsoft.Extensions.Logging;

namespace RaftStore.Cluster.Tests.Harness;

/// <summary>Collects what a server in this process prints and logs. Thread-safe.</summary>
internal sealed class TestOutput : TextWriter, ILoggerProvider, ILogger
{
    private readonly StringBuilder _text = new();

    public override Encoding Encoding => Encoding.UTF8;

    public override void Write(char value) => Write(value.ToString());

    public override void Write(string? value)
    {
        lock (_text)
        {
            _text.Append(value);
        }
    }

    public override string ToString()
    {
        lock (_text)
        {
            return _text.ToString();
        }
    }

    public ILogger CreateLogger(string categoryName) => this;

    public IDisposable? BeginScope<TState>(TState state)
        where TState : notnull => null;

    public bool IsEnabled(LogLevel logLevel) => true;

    public void Log<TState>(LogLevel logLevel, EventId eventId, TState state, Exception? exception, Func<TState, Exception?, string> formatter) =>
        Write($"{DateTime.UtcNow:O} {logLevel}: {formatter(state, exception)} {exception}".ReplaceLineEndings(" ") + "\n");
}
