using System.ComponentModel;

namespace RaftStore.Kvctl.Locks;

/// <summary>
/// Finds a program as a shell does. .NET would look beside kvctl and in the current directory first, where anybody may
/// have put a file.
/// </summary>
internal static partial class ProgramPath
{
    /// <summary>ENOENT, and on Windows ERROR_FILE_NOT_FOUND.</summary>
    private const int NoEntry = 2;

    /// <summary>EISDIR.</summary>
    private const int IsDirectory = 21;

    /// <summary>X_OK, for access(2).</summary>
    private const int ExecuteAccess = 1;

    /// <summary>Returns the absolute path of a program. A name without a directory is looked up in the PATH.</summary>
    /// <exception cref="Win32Exception">There is no such program, or it may not be run.</exception>
    public static string Find(string name) => OperatingSystem.IsWindows() ? FindOnWindows(name) : FindOnUnix(name);

    private static string FindOnWindows(string name)
    {
        string[] directories = [""];
        if (Path.GetFileName(name) == name)
        {
            directories = SplitVariable("PATH", byDefault: Environment.SystemDirectory);
        }

        // A file without an extension is no program here. npm, for one, has a script for Unix beside its .cmd file.
        string[] extensions = SplitVariable("PATHEXT", byDefault: ".COM;.EXE;.BAT;.CMD");
        if (Path.HasExtension(name))
        {
            extensions = ["", .. extensions];
        }

        string? file = directories
            .SelectMany(directory => extensions.Select(extension => Path.Combine(directory, name + extension)))
            .FirstOrDefault(File.Exists);
        return Path.GetFullPath(file ?? throw new Win32Exception(NoEntry));
    }

    /// <summary>The entries of a list on Windows, where an entry may be in quotes.</summary>
    private static string[] SplitVariable(string name, string byDefault) =>
        (Environment.GetEnvironmentVariable(name) ?? byDefault)
            .Replace("\"", "")
            .Split(';', StringSplitOptions.RemoveEmptyEntries);

    private static string FindOnUnix(string name)
    {
        string? file = name;
        if (!name.Contains('/'))
        {
            string[] directories = (Environment.GetEnvironmentVariable("PATH") ?? "/usr/bin:/bin").Split(':');
            file = directories.Select(directory => Path.Combine(directory, name)).FirstOrDefault(IsExecutable);
        }

        if (file is null || Access(file, ExecuteAccess) != 0)
        {
            throw new Win32Exception(file is null ? NoEntry : Marshal.GetLastPInvokeError());
        }

        if (Directory.Exists(file))
        {
            throw new Win32Exception(IsDirectory);
        }

        // Path.GetFullPath would remove ".." without following symbolic links.
        return Path.IsPathRooted(file) ? file : Path.Combine(CurrentDirectory(), file);
    }

    private static string CurrentDirectory()
    {
        try
        {
            return Environment.CurrentDirectory;
        }
        catch (FileNotFoundException)
        {
            throw new Win32Exception(NoEntry);
        }
    }

    private static bool IsExecutable(string path) => Access(path, ExecuteAccess) == 0 && !Directory.Exists(path);

    [LibraryImport("libc", EntryPoint = "access", SetLastError = true, StringMarshalling = StringMarshalling.Utf8)]
    private static partial int Access(string path, int mode);
}
