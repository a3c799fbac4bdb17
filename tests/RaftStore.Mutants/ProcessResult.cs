using System.Diagnostics;
using System.Globalization;

namespace RaftStore.Mutants;

/// <summary>A finished process, or one that was killed because it was silent for too long.</summary>
/// <param name="ExitCode">The exit code of the process.</param>
/// <param name="IsHanging">Whether it was killed for being silent too long.</param>
/// <param name="Seed">The last seed that it announced; 0 for none.</param>
/// <param name="Lines">What it printed, without the seeds.</param>
internal sealed record ProcessResult(int ExitCode, bool IsHanging, ulong Seed, IReadOnlyList<string> Lines)
{
    private const string SeedLine = "seed ";

    /// <summary>Runs <c>dotnet</c> with these arguments.</summary>
    /// <param name="mutant">The mutant to switch on; null for none.</param>
    public static async Task<ProcessResult> RunAsync(string directory, string? mutant, string maxHeapBytes, TimeSpan maxSilence, IReadOnlyList<string> words)
    {
        ProcessStartInfo start = new("dotnet", words) { WorkingDirectory = directory, RedirectStandardOutput = true, RedirectStandardError = true };
        start.Environment["DOTNET_GCHeapHardLimit"] = maxHeapBytes;

        // Most mutants are noticed within a few seeds, so optimizing all of the simulator would take longer than running it.
        start.Environment["DOTNET_TieredCompilation"] = "1";
        start.Environment.Remove(Weaver.Variable);
        if (mutant is not null)
        {
            start.Environment[Weaver.Variable] = mutant;
        }

        using Process process = Process.Start(start) ?? throw new InvalidOperationException("dotnet did not start");
        List<string> lines = [];
        ulong seed = 0;
        bool isHanging = false;
        Task<string> errors = process.StandardError.ReadToEndAsync();
        try
        {
            while (await process.StandardOutput.ReadLineAsync().WaitAsync(maxSilence) is { } line)
            {
                if (line.StartsWith(SeedLine, StringComparison.Ordinal)
                    && ulong.TryParse(line[SeedLine.Length..], NumberStyles.None, CultureInfo.InvariantCulture, out ulong next))
                {
                    seed = next;
                }
                else
                {
                    lines.Add(line);
                }
            }
        }
        catch (TimeoutException)
        {
            isHanging = true;
            process.Kill(entireProcessTree: true);
        }

        await process.WaitForExitAsync();
        lines.AddRange((await errors).Split('\n', StringSplitOptions.RemoveEmptyEntries));
        return new ProcessResult(process.ExitCode, isHanging, seed, lines);
    }
}
