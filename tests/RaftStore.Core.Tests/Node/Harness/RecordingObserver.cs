using System.Diagnostics;

namespace RaftStore.Node.Tests.Harness;

/// <summary>Keeps everything that nodes report.</summary>
internal sealed class RecordingObserver : INodeObserver
{
    public ActivitySource? Tracing { get; init; }

    public List<TimeSpan> Syncs { get; } = [];

    public List<TimeSpan> Commits { get; } = [];

    public List<TimeSpan> Applies { get; } = [];

    public List<(long Index, string? Account)> SlowEntries { get; } = [];

    public List<string> RoundTrips { get; } = [];

    public List<string> SendFailures { get; } = [];

    public void LogSynced(TimeSpan duration) => Syncs.Add(duration);

    public void Committed(TimeSpan duration) => Commits.Add(duration);

    public void Applied(TimeSpan duration) => Applies.Add(duration);

    public void SlowEntryApplied(long index, string? account, TimeSpan duration) => SlowEntries.Add((index, account));

    public void PeerResponded(string peer, TimeSpan roundTrip) => RoundTrips.Add(peer);

    public void PeerSendFailed(string peer) => SendFailures.Add(peer);
}
