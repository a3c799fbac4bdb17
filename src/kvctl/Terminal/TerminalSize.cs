using System.Runtime.InteropServices;

namespace RaftStore.Kvctl.Terminal;

/// <summary>Asks the terminal for its size. <see cref="Console.WindowWidth"/> would also switch the terminal's keypad mode.</summary>
internal static partial class TerminalSize
{
    /// <summary>Linux's TIOCGWINSZ.</summary>
    private const nuint GetWindowSize = 0x5413;

    /// <summary>How many characters fit on a line; null if the file is not a terminal, or its size is unknown.</summary>
    /// <param name="file">1 for the standard output, 2 for the standard error.</param>
    public static unsafe int? Width(int file)
    {
        if (!OperatingSystem.IsLinux())
        {
            return null;
        }

        // Rows, columns, and two sizes in pixels.
        ushort* size = stackalloc ushort[4];
        return Control(file, GetWindowSize, size) == 0 && size[1] > 0 ? size[1] : null;
    }

    [LibraryImport("libc", EntryPoint = "ioctl")]
    private static unsafe partial int Control(int file, nuint request, ushort* size);
}
