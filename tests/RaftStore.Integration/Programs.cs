namespace RaftStore.Integration;

/// <summary>Runs programs, ours and those on the <c>PATH</c>.</summary>
internal static class Programs
{
    public static string[] Kvctl { get; } = ServerProgram.KvctlCommand;

    /// <summary>Runs a program to its end.</summary>
    /// <returns>Its exit code, and its output with standard error.</returns>
    public static async Task<(int Code, string Output)> TryRunAsync(params string[] command)
    {
        using ServerProcess process = ServerProcess.StartProgram(command);
        return (await process.ExitCodeAsync(TimeSpan.FromMinutes(10)), process.Output);
    }

    /// <summary>Runs a program that must succeed, and returns its output.</summary>
    public static async Task<string> RunAsync(params string[] command)
    {
        (int code, string output) = await TryRunAsync(command);
        Assert.True(code == 0, $"{string.Join(' ', command)} exited with {code}:\n{output}");
        return output;
    }
}
