namespace RaftStore.Integration;

/// <summary>
/// A cgroup as a container has: a memory limit, no swap, and an equal share of the CPU. Dispose of it after its
/// processes have ended.
/// </summary>
/// <remarks>
/// Without its own share, each thread competes alone with all threads of the other nodes and of the attackers. A
/// garbage collection runs on one thread, so on two cores it would take ten times as long.
/// </remarks>
internal sealed class Cgroup : IDisposable
{
    private const string Mount = "/sys/fs/cgroup";

    private static readonly bool IsV2 = File.Exists($"{Mount}/cgroup.controllers");

    // The directory with the memory controller comes first. Version 1 has another one for the CPU.
    private readonly List<string> _paths = [];

    /// <summary>A command that runs its arguments in this cgroup.</summary>
    public string[] Runner =>
        [
            "sh",
            "-c",
            "echo $$ >\"$0/cgroup.procs\" && echo $$ >\"$1/cgroup.procs\" && shift && exec \"$@\"",
            _paths[0],
            _paths[^1],
        ];

    /// <summary>The memory that the kernel cannot reclaim by dropping cached files.</summary>
    public long AnonymousBytes => Read("memory.stat", IsV2 ? "anon" : "rss");

    public long Kills => Read(IsV2 ? "memory.events" : "memory.oom_control", "oom_kill");

    /// <summary>Makes a cgroup, or skips the test with the reason.</summary>
    public static Cgroup Create(long limitBytes)
    {
        Cgroup group = new();
        try
        {
            foreach (string controller in IsV2 ? ["memory"] : (string[])["memory", "cpu"])
            {
                group._paths.Add(
                    Directory
                        .CreateDirectory(Path.Combine(Parent(controller), $"raftstore-{Guid.NewGuid():N}"))
                        .FullName
                );
            }

            File.WriteAllText(
                Path.Combine(group._paths[0], IsV2 ? "memory.max" : "memory.limit_in_bytes"),
                $"{limitBytes}"
            );
            if (
                Path.Combine(group._paths[0], IsV2 ? "memory.swap.max" : "memory.memsw.limit_in_bytes") is var swap
                && File.Exists(swap)
            )
            {
                File.WriteAllText(swap, IsV2 ? "0" : $"{limitBytes}");
            }
        }
        catch (Exception refused) when (refused is IOException or UnauthorizedAccessException)
        {
            group.Dispose();
            Assert.Skip(
                $"This test needs to make a cgroup with a memory limit and a CPU share, which usually takes root: {refused.Message}"
            );
        }

        return group;
    }

    /// <summary>Limits the CPU time in each of the kernel's periods of 100 ms, as Kubernetes does.</summary>
    public void LimitCpu(int millicores) =>
        File.WriteAllText(Path.Combine(_paths[^1], IsV2 ? "cpu.max" : "cpu.cfs_quota_us"), $"{millicores * 100}");

    public void Dispose() => _paths.ForEach(Directory.Delete);

    /// <summary>
    /// This process's cgroup, so that its limits still apply. In version 2, the nearest cgroup from there whose
    /// children have both controllers.
    /// </summary>
    private static string Parent(string controller)
    {
        string? own = File.ReadLines("/proc/self/cgroup")
            .Select(line => line.Split(':', 3))
            .FirstOrDefault(fields => IsV2 ? fields[0] == "0" : fields[1].Split(',').Contains(controller))
            ?[2];
        for (; own is not null; own = Path.GetDirectoryName(own))
        {
            // A container may have only its own part of the tree, under a shorter path.
            string path = IsV2 ? Mount + own : $"{Mount}/{controller}{own}",
                marker = Path.Combine(path, IsV2 ? "cgroup.subtree_control" : "cgroup.procs");
            if (
                File.Exists(marker)
                && (!IsV2 || File.ReadAllText(marker).Split().Count(name => name is "memory" or "cpu") == 2)
            )
            {
                return path;
            }
        }

        throw new IOException($"No cgroup in {Mount} has the memory and CPU controllers.");
    }

    private long Read(string file, string name) =>
        File.ReadLines(Path.Combine(_paths[0], file))
            .Select(line => line.Split(' '))
            .Where(words => words[0] == name)
            .Sum(words => long.Parse(words[1]));
}
