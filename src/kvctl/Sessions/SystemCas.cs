namespace RaftStore.Kvctl.Sessions;

/// <summary>
/// On Linux, .NET parses all of the system's CAs before it builds its first chain, even if it trusts only others. That
/// takes longer than the rest of a short command.
/// </summary>
internal static partial class SystemCas
{
    /// <summary>
    /// Hides the system's CAs from this process for good, but not from its children. Call this before any use of TLS.
    /// </summary>
    public static void Hide()
    {
        foreach (string name in OperatingSystem.IsLinux() ? ["SSL_CERT_FILE", "SSL_CERT_DIR"] : Array.Empty<string>())
        {
            // From its first change on, .NET keeps its own copy of the environment, and gives that to children.
            Environment.SetEnvironmentVariable(name, Environment.GetEnvironmentVariable(name));
            _ = SetNativeVariable(name, "/dev/null", overwrite: 1);
        }
    }

    [LibraryImport("libc", EntryPoint = "setenv", StringMarshalling = StringMarshalling.Utf8)]
    private static partial int SetNativeVariable(string name, string value, int overwrite);
}
