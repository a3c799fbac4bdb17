using System.Net.Sockets;
using System.Security.Cryptography;
using RaftStore.Cluster.Limits;
using RaftStore.Cluster.Transport;
using RaftStore.Node.Messages;
using RaftStore.Storage;
using RaftStore.Storage.Files;

namespace RaftStore.Cluster.Bootstrap;

/// <summary>Sends and receives the messages of <see cref="BootstrapProtocol"/> over the peer port, and writes this node's identity to disk. Each initial member
/// exchanges statuses with all other initial members, periodically and after every change. Once the cluster is formed, this class stops opening connections.
/// Incoming bootstrap requests still get responses, so that a restarted peer learns that the bootstrap is complete. A peer that has lost its disk is told
/// not to rejoin.</summary>
internal sealed class BootstrapClient : IBootstrapHandler, IDisposable
{
    /// <summary>How often to exchange statuses with each initial member while no status changes, in milliseconds.</summary>
    private const int IntervalMs = 250;

    /// <summary>The maximum number of concurrent bootstrap connections, including connections from unknown nodes. Further connections are closed.</summary>
    private const int MaxServed = BootstrapCodec.MaxInitialMembers + 8;

    /// <summary>The shortest time between two progress lines in the log, in milliseconds.</summary>
    private const long ProgressMs = 1000;

    private readonly object _gate = new();
    private readonly BootstrapProtocol _protocol;
    private readonly Action<NodeIdentity> _writeIdentity;
    private readonly Func<Member, IReadOnlyList<string>> _addressesOf;
    private readonly PeerLimits _limits;
    private readonly PeerSockets _sockets;
    private readonly ILogger _log;
    private readonly LogThrottle _unknownSenders = new(intervalMs: 10_000);
    private readonly HashSet<PeerSocket> _dialled = [];

    // Guarded by _gate.
    private Action<BootstrapStep>? _onCompleted;
    private Action<StorageException>? _onFailed;
    private long _changes;
    private int _served;
    private bool _isOver;
    private bool _isStopped;
    private string _detail = "";
    private string _loggedDetail = "";
    private long _loggedMs = long.MinValue;

    /// <summary>Creates the client. The client serves incoming requests immediately, but opens no connections until <see cref="Start"/>.</summary>
    /// <param name="self">This node; it may have no id yet.</param>
    /// <param name="initialMembers">The initial members. For a cluster that is already formed, pass its members instead.</param>
    /// <param name="identity">The identity on disk.</param>
    /// <param name="writeIdentity">Makes an identity durable.</param>
    /// <param name="addressesOf">Addresses to try for an initial member, the most likely first; at least one. Called before every attempt.</param>
    public BootstrapClient(PeerIdentity self, Configuration initialMembers, NodeIdentity? identity, Action<NodeIdentity> writeIdentity, Func<Member,
        IReadOnlyList<string>> addressesOf, PeerLimits limits, PeerSockets sockets, ILogger log)
    {
        Self = self;
        _protocol = new BootstrapProtocol(self.Name, initialMembers, identity, NextRandom);
        _writeIdentity = writeIdentity;
        _addressesOf = addressesOf;
        _limits = limits;
        _sockets = sockets;
        _log = log;
        _isOver = identity is { State: BootstrapPhase.Formed };
    }

    /// <summary>The identity that this node presents to other nodes during the bootstrap.</summary>
    public PeerIdentity Self { get; }

    /// <summary>What this node is waiting for, in one sentence. Any thread may read this property.</summary>
    public string Detail
    {
        get
        {
            lock (_gate)
            {
                return _detail;
            }
        }
    }

    /// <summary>The other initial members. The list is empty until this node has heard from an initial member that has formed the cluster.</summary>
    public IReadOnlyList<Member> OthersIfFormed
    {
        get
        {
            lock (_gate)
            {
                return _protocol.HasMetFormed ? [.. _protocol.Others] : [];
            }
        }
    }

    /// <summary>The peer address of another initial member, according to the initial cluster; null for an unknown name.</summary>
    public string? AddressOf(string initialMember) => _protocol.Others.FirstOrDefault(other => other.Name == initialMember)?.PeerAddress;

    /// <summary>Runs the protocol steps that need no peer, and starts connecting to the other initial members.</summary>
    /// <param name="onCompleted">Called once when the bootstrap ends, with <see cref="BootstrapAction.Formed"/> or <see cref="BootstrapAction.Stop"/>. The
    /// callback must not block.</param>
    /// <param name="onFailed">Called instead of <paramref name="onCompleted"/> if the identity cannot be written to disk. The callback must not block.</param>
    public void Start(Action<BootstrapStep> onCompleted, Action<StorageException> onFailed)
    {
        lock (_gate)
        {
            _onCompleted = onCompleted;
            _onFailed = onFailed;
            Drive();
        }

        foreach (Member other in _protocol.Others)
        {
            Thread thread = new(() => Dial(other), maxStackSize: 256 << 10) { IsBackground = true, Name = $"forming with {other.Name}" };
            thread.Start();
        }
    }

    /// <summary>Responds to an initial member until its requests stop. This method blocks, so it runs on the connection's own thread.</summary>
    /// <exception cref="HandshakeException">The message is not a bootstrap status, or it names a different sender than the handshake did.</exception>
    /// <exception cref="SocketException">The connection broke.</exception>
    public void Serve(PeerSocket socket, string sender)
    {
        lock (_gate)
        {
            if (_served == MaxServed)
            {
                throw new HandshakeException($"{MaxServed} initial members are connected already");
            }

            _served++;
        }

        try
        {
            while (HandshakeFrames.Read(socket, BootstrapCodec.MaxLengthBytes, _limits.SilenceTimeoutMs) is { } bytes)
            {
                BootstrapStatus status = BootstrapCodec.DecodeFrom(sender, bytes);
                NoteLostDisk(status);
                socket.SendAll(HandshakeFrames.Encode(BootstrapCodec.Encode(Respond(status))), _limits.HandshakeTimeoutMs);
            }
        }
        finally
        {
            lock (_gate)
            {
                _served--;
            }
        }
    }

    /// <summary>Closes all bootstrap connections.</summary>
    public void Dispose()
    {
        lock (_gate)
        {
            _isStopped = true;
            foreach (PeerSocket socket in _dialled)
            {
                socket.Dispose();
            }

            Monitor.PulseAll(_gate);
        }
    }

    /// <summary>A random id whose first hexadecimal digit is not 0. If the cluster id began with a zero, etcdctl and kvctl would print it
    /// differently.</summary>
    private static ulong NextRandom() => BitConverter.ToUInt64(RandomNumberGenerator.GetBytes(sizeof(ulong))) | (1UL << 60);

    private BootstrapStatus Respond(BootstrapStatus status)
    {
        lock (_gate)
        {
            if (_isStopped)
            {
                throw new HandshakeException("this bootstrap attempt has ended");
            }

            Take(status);
            return _protocol.ResponseTo(status);
        }
    }

    /// <summary>The caller must hold <see cref="_gate"/>.</summary>
    private void Take(BootstrapStatus status)
    {
        if (_protocol.Receive(status, Environment.TickCount64))
        {
            Drive();
            _changes++;
            Monitor.PulseAll(_gate);
        }

        NoteProgress();
    }

    /// <summary>Runs the protocol's steps until the protocol must wait or ends. The caller must hold <see cref="_gate"/>, because no message may be sent while
    /// an identity is being written to disk.</summary>
    private void Drive()
    {
        if (_isOver || _isStopped)
        {
            return;
        }

        try
        {
            BootstrapStep step = _protocol.Advance(Write);
            if (step.Action == BootstrapAction.Wait)
            {
                NoteProgress();
                return;
            }

            _isOver = true;
            _onCompleted?.Invoke(step);
        }
        catch (StorageException e)
        {
            _isOver = true;
            _onFailed?.Invoke(e);
        }
    }

    private void Write(NodeIdentity identity)
    {
        _writeIdentity(identity);
        BootstrapLog.IdentityWritten(_log, identity.Cluster, identity.Name, identity.Node, identity.State);
        _changes++;
        Monitor.PulseAll(_gate);
    }

    private void NoteProgress()
    {
        if (_isOver)
        {
            _detail = "";
            return;
        }

        long nowMs = Environment.TickCount64;
        _detail = _protocol.Describe(nowMs);
        bool mayLog = _loggedMs == long.MinValue || nowMs - _loggedMs >= ProgressMs;
        if (mayLog && !string.Equals(_detail, _loggedDetail, StringComparison.Ordinal))
        {
            _loggedMs = nowMs;
            _loggedDetail = _detail;
            BootstrapLog.Waiting(_log, Self.Name, _detail);
        }
    }

    private void Dial(Member other)
    {
        Backoff delay = new(_limits.RedialMinMs, _limits.RedialMaxMs, Random.Shared.NextDouble);
        for (int attempt = 0; ; attempt++)
        {
            string error = "";
            try
            {
                IReadOnlyList<string> addresses = _addressesOf(other);
                ExchangeUntilCompleted(other, addresses[attempt % addresses.Count], delay);
                return;
            }
            catch (Exception e) when (e is SocketException or HandshakeException or FormatException or ObjectDisposedException)
            {
                error = e.Message;
            }

            lock (_gate)
            {
                if (_isOver || _isStopped)
                {
                    return;
                }

                _protocol.RecordError(other.Name, error);
                NoteProgress();
                Monitor.Wait(_gate, delay.Next());
            }
        }
    }

    private void ExchangeUntilCompleted(Member other, string address, Backoff delay)
    {
        using PeerSocket socket = _sockets.Connect(address, _limits.ConnectTimeoutMs);
        Track(socket);
        try
        {
            socket.CheckIsOf(other.Name, other.PeerAddress, address);
            HandshakeRequest request = HandshakeRules.CreateBootstrapRequest(Self, other.Name);
            socket.SendAll(HandshakeFrames.Encode(request), _limits.HandshakeTimeoutMs);
            HandshakeRules.CheckResponse(HandshakeFrames.ReadResponse(socket, _limits.HandshakeTimeoutMs), request);
            delay.Reset();
            bool isLast;
            do
            {
                isLast = ExchangeOnce(socket, other);
            }
            while (!isLast);
        }
        finally
        {
            lock (_gate)
            {
                _dialled.Remove(socket);
            }
        }
    }

    /// <summary>Sends this node's status, receives the peer's status, and waits until it is time for the next exchange.</summary>
    /// <returns>True if no further status exchange with this peer is needed. The final status message tells the peer that this node has formed its cluster or
    /// is stopping.</returns>
    private bool ExchangeOnce(PeerSocket socket, Member other)
    {
        byte[] frame;
        bool isLast;
        long told;
        lock (_gate)
        {
            isLast = _isOver || _isStopped;
            told = _changes;
            frame = HandshakeFrames.Encode(BootstrapCodec.Encode(_protocol.StatusFor(other.Name)));
        }

        socket.SendAll(frame, _limits.HandshakeTimeoutMs);
        byte[] response = HandshakeFrames.Read(socket, BootstrapCodec.MaxLengthBytes, _limits.HandshakeTimeoutMs)
            ?? throw new HandshakeException("the connection was closed");
        BootstrapStatus status = BootstrapCodec.DecodeFrom(other.Name, response);
        lock (_gate)
        {
            Take(status);
            if (!isLast && !_isOver && !_isStopped && told == _changes)
            {
                Monitor.Wait(_gate, IntervalMs);
            }
        }

        return isLast;
    }

    private void Track(PeerSocket socket)
    {
        lock (_gate)
        {
            ObjectDisposedException.ThrowIf(_isStopped, this);
            _dialled.Add(socket);
        }
    }

    private void NoteLostDisk(BootstrapStatus status)
    {
        bool isFormed;
        lock (_gate)
        {
            isFormed = _isOver;
        }

        if (isFormed && !status.IsFormed && status.Cluster == ClusterId.None && _unknownSenders.TryPass(Environment.TickCount64, out _))
        {
            BootstrapLog.EmptyInitialMember(_log, status.From);
        }
    }
}
