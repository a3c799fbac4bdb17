namespace RaftStore.TestKit.Processes;

/// <summary>One run of the server or of <c>kvctl</c>. Disposing of this object kills it.</summary>
public interface IRunningProgram : IDisposable
{
    /// <summary>Its output so far, standard error included.</summary>
    string Output { get; }

    /// <summary>
    /// The last line of its standard error, which explains a failure. It need not come last in <see cref="Output"/>,
    /// because the two streams are read independently.
    /// </summary>
    string LastError { get; }

    bool HasExited { get; }

    /// <summary>Asks it to shut down, as SIGTERM does, and returns at once.</summary>
    void Terminate();

    /// <summary>Kills it, as a crash would, and waits until it is gone.</summary>
    void Kill();

    /// <summary>Waits until it ends by itself and all its output is read; returns its exit code.</summary>
    Task<int> ExitCodeAsync(TimeSpan? deadline = null);
}
