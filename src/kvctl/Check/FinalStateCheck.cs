using System.Diagnostics;
using RaftStore.Kvctl.Terminal;

namespace RaftStore.Kvctl.Check;

/// <summary>
/// After the clients have stopped, reads every key on every node and compares the nodes' states. If a node is not ready
/// yet, the check waits for it until a timeout expires. Not thread-safe.
/// </summary>
internal sealed class FinalStateCheck(TextWriter log, IReadOnlyList<NodeConnection> nodes)
{
    /// <summary>The total timeout for reading the keys and comparing the states.</summary>
    public static readonly TimeSpan MaxTime = TimeSpan.FromSeconds(60);

    /// <summary>
    /// The timeout after Ctrl-C. An interrupted command must exit within a minute, and still needs time to delete the
    /// run's keys.
    /// </summary>
    public static readonly TimeSpan MaxInterruptedTime = TimeSpan.FromSeconds(15);

    /// <summary>How many keys to read on each node, at most.</summary>
    public const int MaxKeys = 200;

    /// <summary>How long to wait for one node before the next is tried.</summary>
    private static readonly TimeSpan MaxAttemptTime = TimeSpan.FromSeconds(5);

    /// <summary>How often to print which node the check is waiting for.</summary>
    private static readonly TimeSpan NoteInterval = TimeSpan.FromSeconds(5);

    private readonly Stopwatch _sinceNote = new();

    /// <summary>The latest note on what the check is waiting for; null if there is none.</summary>
    private string? _waiting;

    /// <summary>The error messages for the report.</summary>
    public List<string> Problems { get; } = [];

    /// <summary>Reads every key on every node and compares the states.</summary>
    /// <param name="reader">The client that reads.</param>
    /// <param name="keys">How many keys there are.</param>
    /// <param name="maxTime">
    /// The total timeout. The reads get at most two thirds of the timeout, and the comparison gets the rest.
    /// </param>
    /// <param name="stop">
    /// Cancels the reads and the comparison. After cancellation, the result says that the states were not compared.
    /// </param>
    /// <returns>The result of the comparison. Does not throw on cancellation.</returns>
    public async Task<StateComparison> RunAsync(CheckWorker reader, int keys, TimeSpan maxTime, CancellationToken stop)
    {
        using var deadline = CancellationTokenSource.CreateLinkedTokenSource(stop);
        deadline.CancelAfter(maxTime);
        using (var readDeadline = CancellationTokenSource.CreateLinkedTokenSource(deadline.Token))
        {
            readDeadline.CancelAfter(maxTime * 2 / 3);
            await ReadEverywhereAsync(reader, Math.Min(keys, MaxKeys), readDeadline.Token);
        }

        StateComparison states = await StateComparison.MakeAsync(
            nodes,
            problem => ReportAsync($"waiting for equal states: {problem}"),
            deadline.Token
        );
        if (stop.IsCancellationRequested && states.AreEqual is null)
        {
            Problems.Add($"interrupted while {_waiting ?? "every node was asked"}");
        }

        return states;
    }

    /// <summary>
    /// Reads the keys on every node to detect lost or differing values. An unavailable node does not delay the reads on
    /// other nodes.
    /// </summary>
    private async Task ReadEverywhereAsync(CheckWorker reader, int keys, CancellationToken stop)
    {
        // The key that each node must read next. A node is removed once it has read all keys.
        var nextKey = nodes.ToDictionary(node => node, _ => 0);
        while (!stop.IsCancellationRequested)
        {
            foreach (NodeConnection node in nodes.Where(nextKey.ContainsKey))
            {
                using var attempt = CancellationTokenSource.CreateLinkedTokenSource(stop);
                attempt.CancelAfter(MaxAttemptTime);
                while (nextKey[node] < keys && await reader.ReadAsync(node, nextKey[node], attempt.Token))
                {
                    nextKey[node]++;
                }
            }

            foreach (NodeConnection node in nodes.Where(node => nextKey.GetValueOrDefault(node) >= keys))
            {
                nextKey.Remove(node);
            }

            if (nextKey.Count == 0)
            {
                _waiting = null;
                return;
            }

            await ReportAsync($"waiting for {Names(nextKey.Keys)} to serve reads");
            await CheckContext.DelayAsync(TimeSpan.FromMilliseconds(100), stop);
        }

        Problems.Add($"{Names(nextKey.Keys)} did not serve reads again");
    }

    private async Task ReportAsync(string what)
    {
        _waiting = what;
        if (!_sinceNote.IsRunning || _sinceNote.Elapsed > NoteInterval)
        {
            _sinceNote.Restart();
            await log.WriteLineAsync($"kvctl: check: {TerminalEscaper.Line(what)}");
        }
    }

    private static string Names(IEnumerable<NodeConnection> some) =>
        string.Join(", ", some.Select(node => node.Node.Name).Order(StringComparer.Ordinal));
}
