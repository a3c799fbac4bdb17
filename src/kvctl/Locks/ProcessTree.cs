using System.Diagnostics;

namespace RaftStore.Kvctl.Locks;

/// <summary>A program and its descendants. Descendants are recorded while they run, because a shell that exits leaves its children running. A separate process
/// group is not used, because the program would lose access to the terminal. Without <c>/proc</c>, only the program itself is tracked.</summary>
/// <param name="marker">The result of <see cref="Mark"/>.</param>
internal sealed partial class ProcessTree(Process root, string marker)
{
    private const int SigKill = 9;
    private const int SigTerm = 15;

    private readonly Lock _gate = new();

    /// <summary>The start time protects against reused process ids.</summary>
    private readonly HashSet<(int Id, string Started)> _seen = [];

    /// <summary>True while the program or any of its known descendants is running.</summary>
    public bool IsRunning => FindRunning().Count > 0;

    /// <summary>Adds a variable that descendants inherit, so that even one whose parent has exited at once can be found.</summary>
    /// <returns>The variable's name.</returns>
    public static string Mark(ProcessStartInfo start)
    {
        string name = $"LOCKED_JOB_{Guid.NewGuid():N}";
        start.Environment[name] = "1";
        return name;
    }

    /// <summary>Records the descendants that run now.</summary>
    public void RecordChildren() => FindRunning();

    /// <summary>Sends SIGTERM to every process. Windows has no SIGTERM, so the processes are killed there.</summary>
    public void Terminate()
    {
        if (OperatingSystem.IsWindows())
        {
            Kill();
            return;
        }

        FindRunning().ForEach(id => _ = Signal(id, SigTerm));
    }

    /// <summary>Kills every process (SIGKILL).</summary>
    public void Kill()
    {
        List<int> running = FindRunning();
        root.Kill(entireProcessTree: true);
        if (!OperatingSystem.IsWindows())
        {
            running.ForEach(id => _ = Signal(id, SigKill));
        }
    }

    private static ProcessEntry? Read(string directory)
    {
        try
        {
            // In the stat file, counting from the end of the process name, field 1 is the state, field 2 is the parent's id, field 4 is the session and field
            // 20 is the start time; see proc(5).
            return int.TryParse(Path.GetFileName(directory), out int id)
                && File.ReadAllText(Path.Combine(directory, "stat")).Split(") ")[^1].Split(' ') is [not "Z", var parent, ..] fields
                    ? new ProcessEntry(id, int.Parse(parent), fields[3], fields[19]) : null;
        }
        catch (Exception e) when (e is IOException or UnauthorizedAccessException)
        {
            return null;
        }
    }

    [LibraryImport("libc", EntryPoint = "kill")]
    private static partial int Signal(int pid, int signal);

    private bool IsMarked(int id)
    {
        try
        {
            return File.ReadAllText($"/proc/{id}/environ").Contains(marker);
        }
        catch (Exception e) when (e is IOException or UnauthorizedAccessException)
        {
            return false;
        }
    }

    private List<int> FindRunning()
    {
        lock (_gate)
        {
            ProcessEntry[] all = OperatingSystem.IsLinux() ? [.. Directory.EnumerateDirectories("/proc").Select(Read).OfType<ProcessEntry>()] : [];
            List<int> running = root.HasExited ? [] : [root.Id];
            _seen.IntersectWith(all.Select(entry => (entry.Id, entry.Started)));

            // A daemon has left kvctl's session.
            string? session = Array.Find(all, entry => entry.Id == Environment.ProcessId)?.Session;
            IEnumerable<ProcessEntry> marked = all.Where(entry => entry.Session == session && entry.Id != root.Id && IsMarked(entry.Id));
            _seen.UnionWith(marked.Select(entry => (entry.Id, entry.Started)));
            running.AddRange(_seen.Select(seen => seen.Id));
            for (int i = 0; i < running.Count; i++)
            {
                int parent = running[i];
                running.AddRange(all.Where(entry => entry.Parent == parent && _seen.Add((entry.Id, entry.Started))).Select(entry => entry.Id));
            }

            return running;
        }
    }

    private sealed record ProcessEntry(int Id, int Parent, string Session, string Started);
}
