namespace RaftStore.TestKit.Processes;

/// <summary>The paths of the programs that were built with these tests.</summary>
public static class ServerProgram
{
    /// <summary>The checkout.</summary>
    public static string RepositoryRoot => Repository.Root;

    /// <summary>The <c>dotnet</c> host that runs them.</summary>
    public static string DotnetPath { get; } = Environment.GetEnvironmentVariable("DOTNET_HOST_PATH") ?? "dotnet";

    /// <summary><c>raftstore.dll</c>.</summary>
    public static string DllPath => Find("raftstore", "raftstore.dll");

    /// <summary>
    /// The command of the server: the program in the variable <c>RAFTSTORE</c>, such as the native build, or else
    /// <see cref="DllPath"/>.
    /// </summary>
    public static string[] Command =>
        Environment.GetEnvironmentVariable("RAFTSTORE") is { Length: > 0 } path ? [path] : [DotnetPath, DllPath];

    /// <summary><c>kvctl.dll</c>.</summary>
    public static string KvctlPath => Find("kvctl", "kvctl.dll");

    /// <summary>
    /// The command of kvctl: the program in the variable <c>KVCTL</c>, or else <see cref="KvctlPath"/>.
    /// </summary>
    public static string[] KvctlCommand =>
        Environment.GetEnvironmentVariable("KVCTL") is { Length: > 0 } path ? [path] : [DotnetPath, KvctlPath];

    private static string Find(string project, string assembly)
    {
        string path = Path.Combine(Repository.OutputOf(project), assembly);
        return File.Exists(path)
            ? path
            : throw new FileNotFoundException("A program was not built with these tests.", path);
    }
}
