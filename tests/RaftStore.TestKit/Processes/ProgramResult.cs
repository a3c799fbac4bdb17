using System.Diagnostics;

namespace RaftStore.TestKit.Processes;

/// <summary>The exit code of a program that has run to its end, and what it printed.</summary>
public sealed record ProgramResult(int Code, string Output, string Errors)
{
    private static readonly TimeSpan Deadline = TimeSpan.FromMinutes(15);

    /// <summary>The standard output, and then the standard error.</summary>
    public string Printed => Output + Errors;

    public static Task<ProgramResult> RunAsync(string program, params string[] arguments) =>
        RunAsync(new ProcessStartInfo(program, arguments));

    /// <summary>Runs a program. If it hangs, it is killed with its children, and the test fails.</summary>
    public static async Task<ProgramResult> RunAsync(ProcessStartInfo start)
    {
        Requires.UnixIfNamed(start.FileName);
        start.RedirectStandardOutput = true;
        start.RedirectStandardError = true;
        using Process process = Process.Start(start)!;
        Task<string> output = process.StandardOutput.ReadToEndAsync();
        Task<string> errors = process.StandardError.ReadToEndAsync();
        try
        {
            await process.WaitForExitAsync().WaitAsync(Deadline);
        }
        catch (TimeoutException)
        {
            process.Kill(entireProcessTree: true);
            Assert.Fail($"{start.FileName} did not end. It printed:\n{await output}{await errors}");
        }

        return new ProgramResult(process.ExitCode, await output, await errors);
    }
}
