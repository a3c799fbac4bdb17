using System.Runtime.InteropServices;

namespace RaftStore.Storage.Files;

/// <summary>Identifies a file, a pipe or a device, whatever its name is. Only Linux tells this.</summary>
/// <param name="Device">The number of its file system.</param>
/// <param name="Number">Its number in that file system.</param>
/// <param name="Type">The bits <c>S_IFMT</c> of its mode; see inode(7).</param>
public readonly record struct Inode(ulong Device, ulong Number, int Type)
{
    /// <summary>True for an ordinary file.</summary>
    public bool IsRegular => Type == 0x8000;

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

    /// <summary>The offsets are those of <c>struct statx</c>.</summary>
    private static unsafe Inode? Find(int directory, string path, int flags)
    {
        const int ResultBytes = 256;
        const uint InodeNumber = 0x100;
        byte* result = stackalloc byte[ResultBytes];
        if (!OperatingSystem.IsLinux() || Libc.StatX(directory, path, flags, Libc.FileType | InodeNumber, result) != 0)
        {
            return null;
        }

        ReadOnlySpan<byte> fields = new(result, ResultBytes);
        return new Inode(
            Device: MemoryMarshal.Read<ulong>(fields[136..]),
            Number: MemoryMarshal.Read<ulong>(fields[32..]),
            Type: MemoryMarshal.Read<ushort>(fields[28..]) & 0xF000);
    }
}
