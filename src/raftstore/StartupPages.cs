using System.Globalization;
using System.Runtime.InteropServices;

namespace RaftStore.Daemon;

/// <summary>Unmaps the pages of the executable that only startup needed. Linux only.</summary>
/// <remarks>The native build unpacks its type data at startup, and runs much of its code only once. These pages would count as resident memory for the life of
/// the process. They stay in the page cache until the kernel needs the space, and a page that is used again is mapped again.</remarks>
internal static partial class StartupPages
{
    private const int DontNeed = 4;

    /// <summary>Unmaps the executable's unmodified read-only pages. Does nothing if the mappings cannot be read.</summary>
    public static void Release()
    {
        try
        {
            if (OperatingSystem.IsLinux() && Environment.ProcessPath is { } path)
            {
                FindUnmodified(File.ReadLines("/proc/self/smaps"), path).ForEach(range => _ = Advise(range.Start, range.End - range.Start, DontNeed));
            }
        }
        catch (Exception failure) when (failure is IOException or UnauthorizedAccessException)
        {
            // The pages stay mapped, which is harmless.
        }
    }

    /// <summary>Finds a file's read-only mappings that still equal the file. The loader and the runtime write to some pages before they make them read-only,
    /// and unmapping those pages would undo the writes. A written page counts as anonymous, or as swapped.</summary>
    /// <param name="smaps">Lines in the format of proc_pid_smaps(5).</param>
    /// <param name="path">The file's full path.</param>
    internal static List<(nuint Start, nuint End)> FindUnmodified(IEnumerable<string> smaps, string path)
    {
        List<(nuint, nuint)> found = [];
        (string[]? range, bool hasNoAnonymous) = (null, false);
        foreach (string line in smaps)
        {
            switch (line.Split(' ', 6, StringSplitOptions.RemoveEmptyEntries))
            {
                case [string addresses, string permissions, .., string file] when !addresses.EndsWith(':'):
                    (range, hasNoAnonymous) = (permissions is "r--p" or "r-xp" && file == path ? addresses.Split('-') : null, false);
                    break;
                case ["Anonymous:", "0", _]:
                    hasNoAnonymous = true;
                    break;
                case ["Swap:", "0", _] when hasNoAnonymous && range is [string start, string end]:
                    found.Add((ParseAddress(start), ParseAddress(end)));
                    break;
            }
        }

        return found;
    }

    private static nuint ParseAddress(string hex) => nuint.Parse(hex, NumberStyles.HexNumber, CultureInfo.InvariantCulture);

    [LibraryImport("libc", EntryPoint = "madvise")]
    private static partial int Advise(nuint address, nuint length, int advice);
}
