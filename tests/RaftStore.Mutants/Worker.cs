using System.Diagnostics;

namespace RaftStore.Mutants;

/// <summary>
/// A process that runs one trial after another (see <see cref="StartupHook"/>). A new process would spend far longer in
/// the JIT compiler than in the trial, so it is replaced only after it has crashed or hung.
/// </summary>
internal sealed class Worker(string repository, string program) : IDisposable
{
    /// <summary>Tells the runtime which library has the <see cref="StartupHook"/>.</summary>
    public const string HookVariable = "DOTNET_STARTUP_HOOKS";

    /// <summary>The start of a trial's last line. The exit code follows.</summary>
    public const string ExitLine = "the trial ended with ";

    /// <summary>Stops a mutant that allocates endlessly. An unchanged run needs a fraction of this.</summary>
    private const string MaxHeapBytes = "0x80000000"; // 2 GiB

    /// <summary>
    /// A run that is silent for this long counts as hanging. An unchanged run takes a second or two, and much longer on
    /// a busy machine.
    /// </summary>
    private static readonly TimeSpan MaxSilence = TimeSpan.FromMinutes(4);

    private Process? _process;
    private Task<string> _errors = Task.FromResult("");

    /// <summary>Runs a trial of this worker's program.</summary>
    /// <param name="mutant">The mutant to switch on; null for none.</param>
    /// <returns>Why it failed, in one line; null if it passed.</returns>
    public async Task<string?> RunAsync(Trial trial, string? mutant)
    {
        _process ??= Start();
        await _process.StandardInput.WriteLineAsync($"{mutant} {trial.Arguments}");
        try
        {
            return await ReadResultAsync(_process);
        }
        catch (TimeoutException)
        {
            Dispose();
            return "the run hangs";
        }
    }

    public void Dispose()
    {
        _process?.Kill(entireProcessTree: true);
        _process?.Dispose();
        _process = null;
    }

    private async Task<string?> ReadResultAsync(Process process)
    {
        string? failure = null;
        while (await process.StandardOutput.ReadLineAsync().WaitAsync(MaxSilence) is { } line)
        {
            if (line == $"{ExitLine}0")
            {
                return null;
            }

            if (line.StartsWith(ExitLine))
            {
                return failure ?? line;
            }

            if (line.StartsWith("FAILED: ") || line.EndsWith("[FAIL]"))
            {
                failure ??= line.Trim();
            }
        }

        string errors = await _errors;
        Dispose();
        return $"the process crashed: {errors.Trim().ReplaceLineEndings(" ")}";
    }

    private Process Start()
    {
        ProcessStartInfo start = new("dotnet", [$"tests/{program}/bin/Mutants/net11.0/{program}.dll"])
        {
            WorkingDirectory = repository,
            RedirectStandardInput = true,
            RedirectStandardOutput = true,
            RedirectStandardError = true,
        };
        start.Environment[HookVariable] = typeof(Worker).Assembly.Location;
        start.Environment["DOTNET_GCHeapHardLimit"] = MaxHeapBytes;
        Process process = Process.Start(start)!;
        _errors = process.StandardError.ReadToEndAsync();
        return process;
    }
}
