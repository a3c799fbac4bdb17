using RaftStore.Contracts;

namespace RaftStore.Server.Connections;

/// <summary>
/// Limits connections by the number of files that the process may open. The runtime ends a process that runs out of
/// file descriptors.
/// </summary>
internal static class OpenFileLimit
{
    /// <summary>File descriptors reserved for the log, snapshots, peers, and libraries that are loaded later.</summary>
    private const int Reserve = 192;

    private const string LineStart = "Max open files";

    /// <summary>Computes how many client connections the limit on open files allows.</summary>
    /// <param name="open">Files that are open now. Each loaded library takes one or two descriptors.</param>
    /// <param name="limits">The lines of <c>/proc/self/limits</c>; empty if there is no such file.</param>
    /// <returns>
    /// The <paramref name="wanted"/> number of connections, or fewer if the process cannot open that many files.
    /// </returns>
    public static int MaxConnections(int wanted, int open, IEnumerable<string> limits)
    {
        // The runtime raises the soft limit to the hard limit, so read the hard limit from the second column.
        string? hard = limits
            .FirstOrDefault(line => line.StartsWith(LineStart, StringComparison.Ordinal))
            ?[LineStart.Length..].Split(' ', StringSplitOptions.RemoveEmptyEntries)
            .ElementAtOrDefault(1);
        return Digits.TryParse(hard, out int files) ? Math.Clamp(files - open - Reserve, 1, wanted) : wanted;
    }

    /// <summary>Files and sockets that are open now.</summary>
    public static int Count() =>
        OperatingSystem.IsLinux() ? Directory.EnumerateFileSystemEntries("/proc/self/fd").Count() : 0;

    /// <summary>The lines of <c>/proc/self/limits</c>.</summary>
    public static IEnumerable<string> Limits() => OperatingSystem.IsLinux() ? File.ReadLines("/proc/self/limits") : [];
}
