namespace RaftStore.TestKit;

/// <summary>A new, empty directory, which is deleted with all that it holds.</summary>
public sealed class TempDirectory : IDisposable
{
    public string FullName { get; } = Directory.CreateTempSubdirectory("raftstore-test-").FullName;

    /// <summary>The full path of a file or directory below this one. It need not exist.</summary>
    public string PathOf(params string[] names) => Path.Combine([FullName, .. names]);

    public void Dispose() => Directory.Delete(FullName, recursive: true);
}
