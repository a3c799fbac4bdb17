using System.Formats.Tar;
using System.IO.Compression;

namespace RaftStore.TestKit;

/// <summary>Reads compressed tar archives.</summary>
public static class Tarball
{
    /// <summary>The files of a <c>.tar.gz</c> as text, by their paths.</summary>
    public static Dictionary<string, string> ReadTexts(string path)
    {
        Dictionary<string, string> files = [];
        using TarReader archive = new(new GZipStream(File.OpenRead(path), CompressionMode.Decompress));
        while (archive.GetNextEntry() is { } entry)
        {
            files.Add(entry.Name, new StreamReader(entry.DataStream ?? Stream.Null).ReadToEnd());
        }

        return files;
    }
}
