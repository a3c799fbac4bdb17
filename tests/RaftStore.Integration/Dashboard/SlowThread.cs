using System.Runtime.InteropServices;

namespace RaftStore.Integration.Dashboard;

/// <summary>Delays the file reads of one thread of a node with strace, until this object is disposed of.</summary>
internal sealed class SlowThread : IDisposable
{
    /// <summary>The number of the system call <c>pread64</c>.</summary>
    private static readonly int ReadCall = RuntimeInformation.OSArchitecture == Architecture.Arm64 ? 67 : 17;

    private readonly string _task;
    private readonly ServerProcess _strace;

    /// <param name="name">A part of the thread's name.</param>
    public SlowThread(TestNode node, string name)
    {
        _task = Directory
            .GetDirectories($"/proc/{node.Process.Id}/task")
            .Single(task => File.ReadAllText($"{task}/comm").Contains(name));
        _strace = ServerProcess.StartProgram([
            .. new[] { "strace", "-o", "/dev/null", "-p", Path.GetFileName(_task) },
            .. new[] { "-e", "trace=pread64", "-e", "inject=pread64:delay_enter=30ms" },
        ]);
    }

    public Task AttachedAsync() => _strace.PrintsAsync("attached");

    /// <summary>Holds the thread in a read, by freezing strace.</summary>
    /// <remarks>
    /// A frozen strace holds the thread at any system call or signal. Outside a read, the garbage collector may wait
    /// for the thread, which would stop the whole node.
    /// </remarks>
    public Task HoldAsync() => Eventually.HoldsAsync("the thread is held in a read", () =>
        {
            bool isFrozen = File.ReadAllText($"/proc/{_strace.Id}/status").Contains("State:\tT");
            if (isFrozen && File.ReadAllText($"{_task}/syscall").StartsWith($"{ReadCall} ", StringComparison.Ordinal))
            {
                return true;
            }

            _strace.Signal(isFrozen ? Signals.Continue : Signals.Stop);
            return false;
        });

    public void Dispose() => _strace.Dispose();
}
