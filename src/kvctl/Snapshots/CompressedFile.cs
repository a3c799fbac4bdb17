using System.IO.Compression;
using RaftStore.Kvctl.Terminal;
using RaftStore.Storage.Files;

namespace RaftStore.Kvctl.Snapshots;

/// <summary>
/// Unpacks a zip or gzip file into a <see cref="TemporaryFile"/>. A snapshot's pages are not read in order, so it
/// cannot be streamed.
/// </summary>
internal static class CompressedFile
{
    /// <summary>Unpacks a file.</summary>
    /// <param name="createTemporary">Creates the file for the result.</param>
    /// <param name="progress">Receives the length of each unpacked piece.</param>
    /// <returns>Null if the file is not compressed.</returns>
    /// <exception cref="DataDirectoryException">The file is damaged, or does not hold exactly one file.</exception>
    /// <exception cref="StorageIoException">The file cannot be opened, or the temporary directory is full.</exception>
    /// <exception cref="IOException">The temporary file cannot be created.</exception>
    public static FileStream? Unpack(
        IFileSystem files,
        string path,
        Func<FileStream> createTemporary,
        Action<int> progress
    )
    {
        byte[] piece = new byte[64 << 10];
        using (IFile head = files.Open(path, FileOpenMode.Read))
        {
            head.Read(0, piece.AsSpan(0, 4));
        }

        // Recognize zip and gzip by their magic numbers.
        bool isZip = piece is [(byte)'P', (byte)'K', 3, 4, ..];
        if (!isZip && piece is not [0x1F, 0x8B, 8, ..])
        {
            return null;
        }

        using FileStream source = new(path, FileMode.Open, FileAccess.Read, FileShare.ReadWrite | FileShare.Delete);
        FileStream unpacked = createTemporary();
        FileStream? unfinished = unpacked;
        try
        {
            using ZipArchive? zip = isZip ? new ZipArchive(source, ZipArchiveMode.Read, leaveOpen: true) : null;
            using Stream content = zip is null
                ? new GZipStream(source, CompressionMode.Decompress, leaveOpen: true)
                : OpenOnlyFile(zip);
            using IFile target = files.Open(TemporaryFile.PathOf(unpacked), FileOpenMode.ReadWrite);
            int count = content.Read(piece);
            while (count > 0)
            {
                target.Write(target.LengthBytes, piece.AsSpan(0, count));
                progress(count);
                count = content.Read(piece);
            }

            unfinished = null;
            return unpacked;
        }
        catch (Exception damaged)
            when (damaged is InvalidDataException or IOException or NotSupportedException or ArgumentException)
        {
            throw new DataDirectoryException(
                path,
                source.Position,
                $"the compressed file cannot be unpacked. {damaged.Message}"
            );
        }
        finally
        {
            unfinished?.Dispose();
        }
    }

    private static Stream OpenOnlyFile(ZipArchive zip) =>
        zip.Entries.Where(entry => entry.Name.Length > 0).ToArray() is [var only]
            ? only.Open()
            : throw new InvalidDataException("It must hold exactly one file.");
}
