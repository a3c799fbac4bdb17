using RaftStore.Node.Codec;
using RaftStore.Node.Loop;
using RaftStore.Storage.Snapshots;

namespace RaftStore.Node.Snapshots;

/// <summary>
/// All snapshots that this leader is sending. The followers take turns, one chunk each. Read replicas have the lowest
/// priority: they get a chunk only if no other member is ready for one. Snapshot thread only.
/// </summary>
/// <remarks>
/// A chunk counts towards the rate limit only if writes are waiting for their commit. Otherwise the transfer is as fast
/// as the disks and the link allow. If the transfer slows the writes down, they wait for a larger share of the time,
/// and more chunks count.
/// </remarks>
internal sealed class SnapshotSenders(
    NodeOptions options,
    SnapshotStore store,
    SnapshotRateLimiter rate,
    InputQueue inputs
)
{
    private readonly List<SnapshotSender> _sends = [];
    private int _turn;
    private bool _areWritesWaiting;

    /// <summary>True if a chunk can be sent now.</summary>
    public bool CanSend(long nowMs) => rate.IsOpen(nowMs) && _sends.Exists(send => send.CanSend);

    /// <summary>
    /// Starts sending the newest snapshot, or reports failure if that snapshot is too old for the follower.
    /// </summary>
    public void Begin(SendSnapshotJob job, long nowMs)
    {
        _sends.RemoveAll(send => send.Peer == job.Peer);
        if (store.Latest is not SnapshotFile file || file.Metadata.LastIncluded.Index < job.MinIndex)
        {
            inputs.AddEvent(new SendEndedEvent(job.Peer, job.Term, IsInstalled: false));
            return;
        }

        _sends.Add(
            new SnapshotSender(job.Peer, job.Term, file, options.SnapshotChunkBytes, nowMs)
            {
                IsForReadReplica = job.IsForReadReplica,
            }
        );
    }

    public void Handle(ChunkAckJob job, long nowMs)
    {
        InstallSnapshotResponse response = job.Response;
        _areWritesWaiting = job.AreWritesWaiting;
        int index = _sends.FindIndex(send =>
            send.Peer == response.From && send.File.Metadata.LastIncluded == response.LastIncluded
        );
        if (index < 0)
        {
            return;
        }

        _sends[index].Acknowledged(response.NextOffsetBytes, response.IsChecking, nowMs);
        if (_sends[index].IsInstalled)
        {
            End(index, isInstalled: true);
        }
        else if (_sends[index].MustRestart && IsOld(_sends[index]))
        {
            End(index, isInstalled: false);
        }
        else if (_sends[index] is { IsRefused: true, IsVerified: false } refused)
        {
            Verify(refused);
        }
    }

    // Verify this node's snapshot file, because resending a damaged file would fail every time.
    private void Verify(SnapshotSender refused)
    {
        try
        {
            // Reading a block verifies it, and throws if it is damaged.
            using SnapshotFileReader content = store.OpenContent(refused.File);
            while (!content.ReadBlock().IsEmpty) { }

            refused.IsVerified = true;
        }
        catch (DataDirectoryException damage)
        {
            store.MarkDamaged(refused.File);
            inputs.AddEvent(new DamagedSnapshot(refused.File.Metadata.LastIncluded, damage.Diagnosis));
            EndAll(send => send.File == refused.File);
        }
    }

    /// <summary>Resends the chunks that were lost when the connection to a follower was reopened.</summary>
    public void Resend(NodeId peer, long nowMs) => _sends.Find(send => send.Peer == peer)?.Resend(nowMs);

    /// <summary>Stops sending, because this node no longer leads.</summary>
    public void Cancel()
    {
        _sends.Clear();
        DropOldFiles();
    }

    /// <summary>
    /// Call this after a new snapshot is written. Deletes the older snapshots that are not being sent. If the new file
    /// has replaced a file of the same name with an old encryption key, the transfers of that file end.
    /// </summary>
    public void SnapshotWritten()
    {
        EndAll(send => !IsOld(send) && send.File.Key != store.Latest!.Key);
        DropOldFiles();
    }

    /// <summary>
    /// Stops sending older snapshots, to free their disk space. A follower whose transfer is cancelled gets the newest
    /// snapshot instead.
    /// </summary>
    public void CancelOld() => EndAll(IsOld);

    /// <summary>
    /// Sends one chunk to the next follower, unless the rate limit is reached or that follower has too many chunks in
    /// flight.
    /// </summary>
    public bool SendNext(long nowMs)
    {
        for (int i = _sends.Count - 1; i >= 0; i--)
        {
            _sends[i].Tick(nowMs);
            if (_sends[i].HasTimedOut(nowMs))
            {
                End(i, isInstalled: false);
            }
        }

        bool skipsReadReplicas = _sends.Exists(send => send is { CanSend: true, IsForReadReplica: false });
        for (int tried = 0; tried < _sends.Count && rate.IsOpen(nowMs); tried++)
        {
            SnapshotSender send = _sends[_turn % _sends.Count];
            _turn = (_turn + 1) % _sends.Count;
            if (send.CanSend && !(skipsReadReplicas && send.IsForReadReplica))
            {
                SendChunk(send, nowMs);
                return true;
            }
        }

        return false;
    }

    private void SendChunk(SnapshotSender send, long nowMs)
    {
        int bytes = send.NextBytes;
        long offset = send.NextOffset;
        FrameEnvelope envelope = new(options.Cluster, options.Raft.Id, send.Peer, send.Term);
        PeerFrame frame = SnapshotChunkCodec.Encode(envelope, send.Metadata, offset, bytes, target =>
            Read(send.File, offset, target)
        );
        rate.Spend(_areWritesWaiting ? bytes : 0, nowMs);
        send.Sent(bytes, nowMs);
        inputs.AddEvent(new ChunkReadyEvent(send.Peer, send.Term, frame, send.Progress));
    }

    private void Read(SnapshotFile file, long offset, Span<byte> target)
    {
        int read = store.ReadRaw(file, offset, target);
        Invariant.Check(
            read == target.Length,
            $"{file.FileName} ends {target.Length - read} bytes before its length of {file.Metadata.LengthBytes}"
        );
    }

    private void EndAll(Func<SnapshotSender, bool> isAbandoned)
    {
        for (int i = _sends.Count - 1; i >= 0; i--)
        {
            if (isAbandoned(_sends[i]))
            {
                End(i, isInstalled: false);
            }
        }
    }

    private void End(int index, bool isInstalled)
    {
        SnapshotSender send = _sends[index];
        _sends.RemoveAt(index);
        inputs.AddEvent(new SendEndedEvent(send.Peer, send.Term, isInstalled));
        DropOldFiles();
    }

    private bool IsOld(SnapshotSender send) => send.File.FileName != store.Latest?.FileName;

    private void DropOldFiles() => store.DeleteOlder([.. _sends.Select(send => send.File)]);
}
