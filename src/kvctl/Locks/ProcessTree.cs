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

    /// <summary>True while the program or any of its known descendants is running. One scan could miss a process that forks and exits.</summary>
    public bool IsRunning => FindRunning().Count > 0 || FindRunning().Count > 0;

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

    /// <summary>Sends SIGTERM to every process.</summary>
    public void Terminate() => FindRunning().ForEach(id => _ = Signal(id, SigTerm));

    /// <summary>Sends SIGKILL to every process, and to those that they fork meanwhile.</summary>
    public void Kill()
    {
        HashSet<int> killed = [];
        int before;
        do
        {
            before = killed.Count;
            killed.UnionWith(FindRunning().FindAll(id => Signal(id, SigKill) == 0));
        }
        while (killed.Count > before);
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
            List<int> running = root.HasExited ? [] : [root.Id];
            ProcessEntry[] all = OperatingSystem.IsLinux() ? [.. Directory.EnumerateDirectories("/proc").Select(Read).OfType<ProcessEntry>()] : [];

            // A daemon has left kvctl's session, and its parent has exited.
            string? session = Array.Find(all, entry => entry.Id == Environment.ProcessId)?.Session;
            running.AddRange(all.Where(entry => entry.Session == session && entry.Id != root.Id)
                .Where(entry => _seen.Contains((entry.Id, entry.Started)) || IsMarked(entry.Id))
                .Select(entry => entry.Id));
            ILookup<int, int> children = all.ToLookup(entry => entry.Parent, entry => entry.Id);
            for (int i = 0; i < running.Count; i++)
            {
                running.AddRange(children[running[i]].Where(id => !running.Contains(id)));
            }

            _seen.Clear();
            _seen.UnionWith(all.Where(entry => running.Contains(entry.Id)).Select(entry => (entry.Id, entry.Started)));
            return running;
        }
    }

    private sealed record ProcessEntry(int Id, int Parent, string Session, string Started);
}
