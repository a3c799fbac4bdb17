namespace RaftStore.Storage.Files;

/// <summary>Compares paths that may lead through symbolic links.</summary>
public static class RealPath
{
    /// <summary>True if a file is inside a directory. Links are followed only on Linux.</summary>
    public static bool IsInside(string file, string directory) =>
        Of(file)
            .StartsWith(
                Path.TrimEndingDirectorySeparator(Of(directory)) + Path.DirectorySeparatorChar,
                StringComparison.Ordinal
            );

    private static string Of(string path) =>
        (OperatingSystem.IsLinux() ? Libc.RealPath(path, buffer: 0) : null) ?? Path.GetFullPath(path);
}
