using System.Diagnostics;

namespace RaftStore.TestKit.Processes;

/// <summary>One run of the server, or of another program, as a process. Disposing of this object kills it.</summary>
public sealed class ServerProcess : IRunningProgram
{
    private readonly Process _process;
    private readonly List<string> _lines = [];

    private ServerProcess(Process process)
    {
        _process = process;
        process.OutputDataReceived += Keep;
        process.ErrorDataReceived += Keep;
        process.ErrorDataReceived += (_, line) => LastError = line.Data ?? LastError;
        process.BeginOutputReadLine();
        process.BeginErrorReadLine();
    }

    public string Output
    {
        get
        {
            lock (_lines)
            {
                return string.Join('\n', _lines);
            }
        }
    }

    public string LastError { get; private set; } = "";

    public bool HasExited => _process.HasExited;

    public int Id => _process.Id;

    /// <summary>Starts the server.</summary>
    /// <param name="runner">
    /// A program that runs the server, with its arguments; may be empty. It must replace itself with the server.
    /// </param>
    /// <param name="dllPath">Another build of the server.</param>
    public static ServerProcess Start(
        IEnumerable<string> arguments,
        IReadOnlyList<string>? runner = null,
        string? dllPath = null
    ) =>
        StartProgram([
            .. runner ?? [],
            .. dllPath is null ? ServerProgram.Command : [ServerProgram.DotnetPath, dllPath],
            .. arguments,
        ]);

    /// <summary>Runs <c>kvctl</c> and waits for it to end.</summary>
    public static async Task<(int Code, string Output)> KvctlAsync(params string[] arguments)
    {
        using ServerProcess kvctl = StartProgram([
            "env",
            "KVCTL_TIMEOUT=40s",
            .. ServerProgram.KvctlCommand,
            .. arguments,
        ]);
        int code = await kvctl.ExitCodeAsync();
        return (code, kvctl.Output);
    }

    /// <summary>Starts any program, given with its arguments.</summary>
    public static ServerProcess StartProgram(IReadOnlyList<string> command)
    {
        Requires.UnixIfNamed(command[0]);
        var start = new ProcessStartInfo(command[0], command.Skip(1))
        {
            RedirectStandardOutput = true,
            RedirectStandardError = true,
        };
        return new ServerProcess(Process.Start(start)!);
    }

    public Task PrintsAsync(string text) =>
        Eventually.HoldsAsync($"'{text}' is printed", () => Output.Contains(text), () => Output);

    public void Signal(int signal) => Signals.Send(_process.Id, signal);

    public void Terminate() => Signal(Signals.Terminate);

    public void Kill()
    {
        _process.Kill();
        _process.WaitForExit();
    }

    public async Task<int> ExitCodeAsync(TimeSpan? deadline = null)
    {
        using var over = new CancellationTokenSource(deadline ?? Eventually.Deadline);
        try
        {
            await _process.WaitForExitAsync(over.Token);
        }
        catch (OperationCanceledException)
        {
            Assert.Fail($"The server did not end. It printed:\n{Output}");
        }

        return _process.ExitCode;
    }

    public void Dispose()
    {
        Kill();
        _process.Dispose();
    }

    private void Keep(object sender, DataReceivedEventArgs line)
    {
        if (line.Data is not null)
        {
            lock (_lines)
            {
                _lines.Add(line.Data);
            }
        }
    }
}
