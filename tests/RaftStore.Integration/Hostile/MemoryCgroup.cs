using System.Globalization;

namespace RaftStore.Integration.Hostile;

/// <summary>A cgroup with a memory limit and no swap, as a container has. Dispose of it after its processes have ended.</summary>
internal sealed class MemoryCgroup : IDisposable
{
    private const string Mount = "/sys/fs/cgroup";

    private static readonly bool IsV2 = File.Exists($"{Mount}/cgroup.controllers");

    private readonly string _path;

    private MemoryCgroup(string path) => _path = path;

    /// <summary>A command that runs its arguments in this cgroup.</summary>
    public string[] Runner => ["sh", "-c", "echo $$ >\"$0/cgroup.procs\" && exec \"$@\"", _path];

    /// <summary>The memory that the kernel cannot reclaim by dropping cached files.</summary>
    public long AnonymousBytes => Read("memory.stat", IsV2 ? "anon" : "rss");

    public long Kills => Read(IsV2 ? "memory.events" : "memory.oom_control", "oom_kill");

    /// <summary>Makes a cgroup, or skips the test with the reason.</summary>
    public static MemoryCgroup Create(long limitBytes)
    {
        MemoryCgroup? group = null;
        try
        {
            group = new MemoryCgroup(Directory.CreateDirectory(Path.Combine(Parent(), $"raftstore-{Guid.NewGuid():N}")).FullName);
            File.WriteAllText(Path.Combine(group._path, IsV2 ? "memory.max" : "memory.limit_in_bytes"), $"{limitBytes}");
            if (Path.Combine(group._path, IsV2 ? "memory.swap.max" : "memory.memsw.limit_in_bytes") is var swap && File.Exists(swap))
            {
                File.WriteAllText(swap, IsV2 ? "0" : $"{limitBytes}");
            }
        }
        catch (Exception refused) when (refused is IOException or UnauthorizedAccessException)
        {
            group?.Dispose();
            Assert.Skip($"This test needs to make a cgroup with a memory limit, which usually takes root: {refused.Message}");
        }

        return group;
    }

    public void Dispose() => Directory.Delete(_path);

    /// <summary>This process's cgroup, so that its limits still apply. In version 2, the nearest cgroup from there whose children may limit memory.</summary>
    private static string Parent()
    {
        string? own = File.ReadLines("/proc/self/cgroup").Select(line => line.Split(':', 3))
            .FirstOrDefault(fields => IsV2 ? fields[0] == "0" : fields[1].Split(',').Contains("memory"))?[2];
        for (; own is not null; own = Path.GetDirectoryName(own))
        {
            // A container may have only its own part of the tree, under a shorter path.
            string path = IsV2 ? Mount + own : $"{Mount}/memory{own}", marker = Path.Combine(path, IsV2 ? "cgroup.subtree_control" : "memory.limit_in_bytes");
            if (File.Exists(marker) && (!IsV2 || File.ReadAllText(marker).Contains("memory", StringComparison.Ordinal)))
            {
                return path;
            }
        }

        throw new IOException($"No cgroup in {Mount} has the memory controller.");
    }

    private long Read(string file, string name) => File.ReadLines(Path.Combine(_path, file)).Select(line => line.Split(' '))
        .Where(words => words[0] == name).Sum(words => long.Parse(words[1], CultureInfo.InvariantCulture));
}
