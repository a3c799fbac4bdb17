namespace RaftStore.Storage.Files;

/// <summary>Tells files, pipes and devices apart. Only Linux tells this.</summary>
/// <param name="Id">Which one it is, whatever its name.</param>
/// <param name="Type">The bits <c>S_IFMT</c> of its mode; see inode(7).</param>
public readonly record struct Inode(FileId Id, int Type)
{
    /// <summary>True for an ordinary file.</summary>
    public bool IsRegular => Type == 0x8000;

    /// <summary>True for a directory.</summary>
    public bool IsDirectory => Type == 0x4000;

    /// <summary>True for a pipe, with or without a name.</summary>
    public bool IsPipe => Type == 0x1000;

    /// <summary>Finds what a path leads to, without opening it.</summary>
    /// <returns>Null if the path leads nowhere, or if this system is not Linux.</returns>
    public static Inode? At(string path) => Find(Libc.CurrentDirectory, path, flags: 0);

    /// <summary>Finds what a file descriptor refers to.</summary>
    /// <returns>Null if the descriptor is closed, or if this system is not Linux.</returns>
    internal static Inode? Of(int descriptor)
    {
        const int EmptyPath = 0x1000;
        return Find(descriptor, "", EmptyPath);
    }

    private static Inode? Find(int directory, string path, int flags)
    {
        const int TypeMask = 0xF000;
        if (
            !OperatingSystem.IsLinux()
            || Libc.StatX(directory, path, flags, Libc.TypeInodeAndSize, out StatXResult result) != 0
        )
        {
            return null;
        }

        return new Inode(new FileId(result.Device, result.Inode), result.Mode & TypeMask);
    }
}
