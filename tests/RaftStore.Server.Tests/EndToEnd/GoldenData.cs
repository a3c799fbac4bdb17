using System.Formats.Tar;
using System.IO.Compression;
using System.Security.Cryptography;
using System.Text.Json.Nodes;

namespace RaftStore.EndToEnd.Tests;

/// <summary>Reads the files that earlier builds wrote.</summary>
internal static class GoldenData
{
    public static string Folder =>
        Path.Combine(ServerProgram.RepositoryRoot, "tests", "RaftStore.Server.Tests", "EndToEnd", "Golden");

    /// <summary>
    /// Unpacks an archive of <c>scripts/golden.sh</c> into a new folder below <paramref name="parent"/>, and returns
    /// that folder.
    /// </summary>
    public static string Unpack(string archive, string parent)
    {
        string target = Directory.CreateDirectory(Path.Combine(parent, "golden")).FullName;
        using GZipStream tar = new(File.OpenRead(archive), CompressionMode.Decompress);
        TarFile.ExtractToDirectory(tar, target, overwriteFiles: true);
        return target;
    }

    public static JsonNode Read(string folder, string file) =>
        JsonNode.Parse(File.ReadAllBytes(Path.Combine(folder, file)))!;

    /// <summary>
    /// Runs the server with these arguments. It must refuse the data directory with the way out, and change nothing in
    /// it.
    /// </summary>
    public static async Task AssertRefusedUntouchedAsync(string data, string[] arguments)
    {
        await File.WriteAllTextAsync(Path.Combine(data, "snapshots", "unfinished.tmp"), "a start would remove this");
        string[] before = HashFiles(data);
        using IRunningProgram process = Launchers.Any.Start(arguments);

        Assert.Equal(3, await process.ExitCodeAsync());
        Assert.Contains("run the older version and kvctl snapshot save", process.Output);
        Assert.Equal(before, HashFiles(data));
    }

    /// <summary>
    /// LOCK is not read. A process that another test is starting may still have inherited this test's lock on it.
    /// </summary>
    private static string[] HashFiles(string path) =>
        [
            .. Directory
                .GetFiles(path, "*", SearchOption.AllDirectories)
                .Order(StringComparer.Ordinal)
                .Where(file => Path.GetFileName(file) != "LOCK")
                .Select(file => $"{file} {Convert.ToHexString(SHA256.HashData(File.ReadAllBytes(file)))}"),
        ];
}
