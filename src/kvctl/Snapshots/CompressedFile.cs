using System.IO.Compression;
using RaftStore.Storage.Files;

namespace RaftStore.Kvctl.Snapshots;

/// <summary>The contents of a zip or gzip file, in a private temporary directory. A snapshot's pages are not read in order, so it cannot be streamed.</summary>
internal sealed class CompressedFile : IDisposable
{
    private readonly DirectoryInfo _directory = Directory.CreateTempSubdirectory("kvctl-snapshot-");

    private CompressedFile()
    {
    }

    /// <summary>The unpacked file.</summary>
    public string Path => System.IO.Path.Combine(_directory.FullName, "snapshot");

    /// <summary>Unpacks a file.</summary>
    /// <param name="progress">Receives the length of each unpacked piece.</param>
    /// <returns>Null if the file is not compressed.</returns>
    /// <exception cref="DataDirectoryException">The file is damaged, or does not hold exactly one file.</exception>
    /// <exception cref="StorageIoException">The file cannot be opened, or the temporary directory is full.</exception>
    /// <exception cref="IOException">The temporary directory cannot be created.</exception>
    public static CompressedFile? Unpack(IFileSystem files, string path, Action<int> progress)
    {
        byte[] piece = new byte[64 << 10];
        using (IFile head = files.Open(path, FileOpenMode.Read))
        {
            head.Read(0, piece.AsSpan(0, 4));
        }

        bool isZip = piece is [(byte)'P', (byte)'K', 3, 4, ..];
        if (!isZip && piece is not [0x1F, 0x8B, 8, ..])
        {
            return null;
        }

        using FileStream source = File.OpenRead(path);
        CompressedFile? unpacked = new();
        try
        {
            using ZipArchive? zip = isZip ? new ZipArchive(source, ZipArchiveMode.Read, leaveOpen: true) : null;
            using Stream content = zip is null ? new GZipStream(source, CompressionMode.Decompress, leaveOpen: true)
                : zip.Entries.Where(entry => entry.Name.Length > 0).ToArray() is [var only] ? only.Open()
                : throw new InvalidDataException("It must hold exactly one file.");
            using IFile target = files.Open(unpacked.Path, FileOpenMode.CreateNew);
            for (int count; (count = content.Read(piece)) > 0; progress(count))
            {
                target.Write(target.LengthBytes, piece.AsSpan(0, count));
            }

            (CompressedFile done, unpacked) = (unpacked, null);
            return done;
        }
        catch (Exception damaged) when (damaged is InvalidDataException or IOException or NotSupportedException or ArgumentException)
        {
            throw new DataDirectoryException(path, source.Position, $"the compressed file cannot be unpacked. {damaged.Message}");
        }
        finally
        {
            unpacked?.Dispose();
        }
    }

    /// <inheritdoc/>
    public void Dispose() => _directory.Delete(recursive: true);
}
