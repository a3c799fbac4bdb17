using System.Text;

namespace RaftStore.EndToEnd.Tests.Harness;

/// <summary>One run of a program's code in this process. Thread-safe.</summary>
internal sealed class InProcessRun : IRunningProgram
{
    private readonly MemoryStream _printed = new();
    private readonly CancellationTokenSource _stop = new();
    private readonly Task<int> _exit;
    private volatile bool _isKilled;

    /// <param name="main">Runs the program on the thread pool, and returns its exit code.</param>
    public InProcessRun(Func<InProcessRun, Task<int>> main)
    {
        Stream = Stream.Synchronized(_printed);
        Writer = TextWriter.Synchronized(new StreamWriter(Stream) { AutoFlush = true, NewLine = "\n" });
        Stopping = _stop.Token;
        _exit = Task.Run(() => main(this));
    }

    /// <summary>The program's standard output and standard error.</summary>
    public Stream Stream { get; }

    /// <inheritdoc cref="Stream"/>
    public TextWriter Writer { get; }

    /// <summary>Cancelled in place of a signal. <see cref="IsKilled"/> tells which one.</summary>
    public CancellationToken Stopping { get; }

    public bool IsKilled => _isKilled;

    public bool HasExited => _exit.IsCompleted;

    public string Output
    {
        get
        {
            // The synchronized stream takes the same lock.
            lock (_printed)
            {
                return Encoding.UTF8.GetString(_printed.ToArray());
            }
        }
    }

    public string LastError => Output.TrimEnd().Split('\n')[^1];

    public void Terminate() => _stop.Cancel();

    public void Kill()
    {
        if (!HasExited)
        {
            _isKilled = true;
            _stop.Cancel();
            Eventually.True(() => HasExited, $"the killed program ends\n{Output}");
        }
    }

    public async Task<int> ExitCodeAsync(TimeSpan? deadline = null)
    {
        await Eventually.HoldsAsync("the program ends", () => HasExited, () => Output, deadline);
        return _isKilled ? 128 + Signals.Kill : await _exit.WaitAsync(CancellationToken.None);
    }

    public void Dispose()
    {
        Kill();
        _stop.Dispose();
    }
}
