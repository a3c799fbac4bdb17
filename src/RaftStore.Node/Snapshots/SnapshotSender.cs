using RaftStore.Node.Codec;
using RaftStore.Storage.Snapshots;

namespace RaftStore.Node.Snapshots;

/// <summary>
/// Sends one snapshot to one follower, with a window of chunks. Sending resumes at the offset that the follower
/// acknowledges. Snapshot thread only.
/// </summary>
/// <remarks>
/// If the follower stops responding, the sender probes the follower by sending the last byte again. An open connection
/// is reliable and ordered, so the response to a probe shows whether all earlier bytes have arrived. For example, if 4
/// MiB were sent and the follower acknowledges 3 MiB, the last MiB is resent. A response that shows no progress
/// may reveal a loss. The next tick then moves the window back to the acknowledged offset, as in Go-Back-N.
/// </remarks>
internal sealed class SnapshotSender(NodeId peer, long term, SnapshotFile file, int chunkBytes, long nowMs)
{
    /// <summary>
    /// The sender probes a follower that has not responded for this long. A probe costs a few hundred bytes.
    /// </summary>
    private const long ProbeMs = 200;

    /// <summary>
    /// The maximum delay between probes; the delay doubles with each probe. Without a maximum, the sender would be slow
    /// to notice that the follower has installed the snapshot.
    /// </summary>
    private const long MaxProbeMs = 1_000;

    /// <summary>
    /// The leader stops sending to a follower that is silent for this long. If the follower responds again later, the
    /// Raft core starts a new snapshot transfer.
    /// </summary>
    private const long SilentMs = 30_000;

    /// <summary>
    /// The leader stops sending to a follower that responds but makes no progress for this long. The timeout gives a
    /// follower enough time to load even the largest snapshot.
    /// </summary>
    private const long StuckMs = 600_000;

    // How much of the file had been sent at the time of each outstanding probe, in bytes.
    private readonly Queue<long> _probes = new();

    // The window of chunks in flight ends at the first byte that is not sent yet. It starts at the highest offset that
    // was acknowledged since the last resend.
    private long _nextOffset;
    private long _windowStart;

    // The offset in the follower's last response. It goes back if the follower discards what it has received.
    private long _lastAckedOffset;

    // The highest offset that the follower ever acknowledged. Data that is discarded and resent does not count as
    // progress.
    private long _bestAckedOffset;

    private long _lastAckMs = nowMs;
    private long _lastProgressMs = nowMs;
    private long _probeAtMs = nowMs + ProbeMs;
    private long _probeDelayMs = ProbeMs;

    // True if the next chunk is a probe.
    private bool _isProbing;

    // True from a resend until the next progress or probe. Meanwhile, a repeated offset does not count as a loss.
    private bool _isResent;

    // True if a chunk seems lost, so the next tick resends.
    private bool _isLost;

    // True while the follower has the complete file but has not installed it yet.
    private bool _isChecking;

    /// <summary>Chunks in flight. Half a MiB fills a link of 4 Gbit/s with a round trip of 1 ms.</summary>
    public int WindowChunks { get; init; } = 8;

    public NodeId Peer { get; } = peer;

    public long Term { get; } = term;

    public SnapshotFile File { get; } = file;

    /// <summary>The snapshot's encoded metadata, which is sent with every chunk.</summary>
    public byte[] Metadata { get; } = SnapshotChunkCodec.EncodeMetadata(file.Metadata);

    /// <summary>Where the next chunk starts.</summary>
    public long NextOffset => _isProbing ? _nextOffset - 1 : _nextOffset;

    public int NextBytes => _isProbing ? 1 : (int)Math.Min(chunkBytes, LengthBytes - _nextOffset);

    /// <summary>True if a probe is due, or the window allows another chunk.</summary>
    public bool CanSend =>
        _isProbing || (_nextOffset < LengthBytes && _nextOffset - _windowStart < (long)WindowChunks * chunkBytes);

    /// <summary>
    /// True if the whole file was sent, but the follower has none of it. Usually it has discarded a snapshot that was
    /// corrupted in transit or on either node. A small file whose first chunk was lost looks the same.
    /// </summary>
    public bool IsRefused => _lastAckedOffset == 0 && _nextOffset == LengthBytes;

    /// <summary>
    /// True if the follower has discarded the chunks received so far. A follower discards the chunks if they are
    /// corrupt or if its disk is full.
    /// </summary>
    public bool MustRestart => _lastAckedOffset == 0 && _bestAckedOffset > 0;

    /// <summary>True once this node's own file has been read completely and found intact.</summary>
    public bool IsVerified { get; set; }

    /// <summary>True if the follower has installed the snapshot, or does not need it.</summary>
    public bool IsInstalled => _windowStart == LengthBytes && !_isChecking;

    public SnapshotTransfer Progress => new(_windowStart, LengthBytes);

    private long LengthBytes => File.Metadata.LengthBytes;

    /// <inheritdoc cref="SendSnapshotJob.IsForReadReplica"/>
    public bool IsForReadReplica { get; init; }

    /// <summary>True if the transfer should be abandoned.</summary>
    public bool HasTimedOut(long nowMs) => nowMs - _lastAckMs > SilentMs || nowMs - _lastProgressMs > StuckMs;

    public void Sent(int bytes, long nowMs)
    {
        if (_isProbing)
        {
            _probes.Enqueue(_nextOffset);
            _probeDelayMs = Math.Min(2 * _probeDelayMs, MaxProbeMs);
            _isProbing = false;
            _isResent = false;
        }
        else
        {
            _nextOffset += bytes;
        }

        _probeAtMs = nowMs + _probeDelayMs;
    }

    /// <summary>Records that the follower has the file up to <paramref name="offset"/>, without a gap.</summary>
    /// <param name="isChecking">True while the follower has the complete file but has not installed it yet.</param>
    public void Acknowledged(long offset, bool isChecking, long nowMs)
    {
        _lastAckMs = nowMs;
        _isChecking = isChecking;
        _lastAckedOffset = Math.Min(offset, LengthBytes);
        if (_lastAckedOffset > _windowStart)
        {
            _windowStart = _lastAckedOffset;
            _nextOffset = Math.Max(_nextOffset, _windowStart);
            if (_windowStart > _bestAckedOffset)
            {
                _bestAckedOffset = _windowStart;
                _lastProgressMs = nowMs;
            }

            _probeDelayMs = ProbeMs;
            _probeAtMs = nowMs + ProbeMs;
            _isResent = false;
            return;
        }

        // A response without progress may mean that a chunk is lost. It is harmless if it answers the oldest probe and
        // shows no gap, if it may be about chunks that were already resent, or if the follower is checking the file.
        bool answersProbe = _probes.TryDequeue(out long sentBeforeProbe);
        bool hasAllSentBeforeProbe = answersProbe && _lastAckedOffset >= Math.Max(sentBeforeProbe, _windowStart);
        bool isHarmless = hasAllSentBeforeProbe || _isResent || isChecking;
        if (!isHarmless)
        {
            _isLost = true;
        }
    }

    /// <summary>Resends lost chunks, and probes a follower that has stopped responding.</summary>
    public void Tick(long nowMs)
    {
        if (_isLost)
        {
            Resend(nowMs);
        }
        else if (nowMs >= _probeAtMs && _nextOffset > 0)
        {
            _isProbing = true;
            _probeAtMs = nowMs + ProbeMs;
        }
    }

    /// <summary>Continues from the follower's acknowledged offset, which may have gone back to 0.</summary>
    public void Resend(long nowMs)
    {
        _windowStart = _lastAckedOffset;
        _nextOffset = _lastAckedOffset;
        _probes.Clear();
        _isProbing = false;
        _isLost = false;
        _isResent = true;
        _probeAtMs = nowMs + ProbeMs;
    }
}
