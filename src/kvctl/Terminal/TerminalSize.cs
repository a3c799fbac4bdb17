namespace RaftStore.Kvctl.Terminal;

/// <summary>
/// The size of the terminal. On Linux, this class avoids <see cref="Console.WindowWidth"/>, which also switches the
/// terminal's keypad mode.
/// </summary>
internal static partial class TerminalSize
{
    /// <summary>Linux's TIOCGWINSZ.</summary>
    private const nuint GetWindowSize = 0x5413;

    /// <summary>The width in columns; null if the file is not a terminal, or its size is unknown.</summary>
    /// <param name="file">The file descriptor: 1 for the standard output, 2 for the standard error.</param>
    public static unsafe int? Width(int file)
    {
        if (!OperatingSystem.IsLinux())
        {
            // ioctl is variadic, so P/Invoke cannot call it on Apple's arm64.
            bool isRedirected = file == 1 ? Console.IsOutputRedirected : Console.IsErrorRedirected;
            return !isRedirected && Console.WindowWidth is > 0 and var width ? width : null;
        }

        // The winsize struct holds rows, columns, and the width and height in pixels.
        ushort* size = stackalloc ushort[4];
        return Ioctl(file, GetWindowSize, size) == 0 && size[1] > 0 ? size[1] : null;
    }

    [LibraryImport("libc", EntryPoint = "ioctl")]
    private static unsafe partial int Ioctl(int file, nuint request, ushort* size);
}
