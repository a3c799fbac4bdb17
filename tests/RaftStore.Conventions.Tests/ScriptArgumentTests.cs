using System.Diagnostics;

namespace RaftStore.Conventions.Tests;

/// <summary>
/// Scripts look at their arguments before they build for minutes. Here "dotnet" is a program that only fails.
/// </summary>
public sealed class ScriptArgumentTests : IDisposable
{
    private readonly TempDirectory _programs = new();

    public ScriptArgumentTests()
    {
        Requires.Linux("it runs the scripts with /bin/false as dotnet");
        File.CreateSymbolicLink(_programs.PathOf("dotnet"), "/bin/false");
    }

    [Theory]
    [InlineData("bench.sh", "--nosuch")]
    [InlineData("bench.sh", "--quick", "--clients", "1,,2")]
    [InlineData("bench.sh", "--only", "fleet,nosuch")]
    [InlineData("check.sh", "quick")]
    [InlineData("test.sh", "Nosuch")]
    [InlineData("fuzz.sh", "5", "Nosuch")]
    [InlineData("fuzz.sh", "many")]
    [InlineData("mutants.sh", "nosuch")]
    [InlineData("mutants.sh", "--nosuch")]
    [InlineData("native.sh", "--nosuch")]
    [InlineData("vendor-ui.sh", "--nosuch")]
    [InlineData("package.sh", "--nosuch")]
    [InlineData("integration.sh", "Backups", "Nosuch")]
    [InlineData("docs.sh", "--nosuch")]
    [InlineData("cluster.sh", "nosuch")]
    [InlineData("cluster.sh", "heal", "1")]
    public async Task Script_WrongArgument_IsRefusedBeforeTheBuild(string script, params string[] arguments)
    {
        (int code, string said) = await RunAsync(script, arguments);

        Assert.True(code == 2, $"{code}: {said}");
        Assert.Contains(arguments[^1], said);
    }

    [Theory]
    [InlineData("bench.sh")]
    [InlineData("check.sh")]
    [InlineData("test.sh")]
    [InlineData("fuzz.sh")]
    [InlineData("mutants.sh")]
    [InlineData("simulate.sh")]
    [InlineData("native.sh")]
    [InlineData("package.sh")]
    [InlineData("integration.sh")]
    [InlineData("docs.sh")]
    [InlineData("cluster.sh")]
    [InlineData("netns-cluster.sh")]
    public async Task Help_OfScript_IsPrintedWithoutABuild(string script)
    {
        (int code, string said) = await RunAsync(script, "--help");

        Assert.True(code == 0 && said.Length > 0, $"{code}: {said}");
    }

    public void Dispose() => _programs.Dispose();

    private async Task<(int Code, string Said)> RunAsync(string script, params string[] arguments)
    {
        ProcessStartInfo start = new("bash", [Path.Combine(Repository.Root, "scripts", script), .. arguments])
        {
            RedirectStandardOutput = true,
            RedirectStandardError = true,
        };
        start.Environment["PATH"] = $"{_programs.FullName}:{Environment.GetEnvironmentVariable("PATH")}";
        using Process process = Process.Start(start)!;
        Task<string> errors = process.StandardError.ReadToEndAsync();
        string output = await process.StandardOutput.ReadToEndAsync();
        await process.WaitForExitAsync();
        return (process.ExitCode, output + await errors);
    }
}
