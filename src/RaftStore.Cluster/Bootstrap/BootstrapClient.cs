using System.Net.Sockets;
using RaftStore.Cluster.Limits;
using RaftStore.Cluster.Transport;
using RaftStore.Node.Codec;
using RaftStore.Node.Messages;
using RaftStore.Storage;

namespace RaftStore.Cluster.Bootstrap;

/// <summary>
/// Sends and receives the messages of <see cref="BootstrapProtocol"/> over the peer port, and writes this node's
/// identity to disk. Each initial member exchanges statuses with all other initial members, periodically and after
/// every change. Once the cluster is formed, this class stops opening connections. Incoming bootstrap requests still
/// get responses, so that a restarted peer learns that the bootstrap is complete. A peer that has lost its disk is told
/// not to rejoin.
/// </summary>
/// <remarks>
/// The client serves incoming requests immediately, but opens no connections until <see cref="Start"/>. It then runs
/// one dialling loop for each other initial member. A status that brings news, whether in a request or in a response,
/// advances the protocol and wakes all loops. The loops end once the protocol has completed or the client is disposed
/// of.
/// </remarks>
/// <param name="self">This node; it may have no id yet.</param>
/// <param name="initialMembers">
/// The initial members. For a cluster that is already formed, pass its members instead.
/// </param>
/// <param name="identity">The identity on disk.</param>
/// <param name="writeIdentity">Makes an identity durable.</param>
/// <param name="addressesOf">
/// Addresses to try for an initial member, the most likely first; at least one. Called before every attempt.
/// </param>
internal sealed class BootstrapClient(
    PeerIdentity self,
    Configuration initialMembers,
    NodeIdentity? identity,
    Action<NodeIdentity> writeIdentity,
    Func<Member, IReadOnlyList<string>> addressesOf,
    BootstrapEnvironment environment
) : IBootstrapHandler, IDisposable
{
    /// <summary>
    /// How often to exchange statuses with each initial member while no status changes, in milliseconds.
    /// </summary>
    private const int IntervalMs = 250;

    /// <summary>The shortest time between two progress lines in the log, in milliseconds.</summary>
    private const int ProgressMs = 1000;

    private readonly Lock _gate = new();

    // The first hexadecimal digit of an id is never 0. If the cluster id began with a zero, etcdctl and kvctl would
    // print it differently.
    private readonly BootstrapProtocol _protocol = new(self.Name, initialMembers, identity, () =>
        environment.NextRandom() | (1UL << 60)
    );
    private readonly PeerLimits _limits = environment.Peers.Limits;
    private readonly ILogger _log = environment.Peers.Log;
    private readonly LogThrottle _progress = new(ProgressMs);
    private readonly LogThrottle _emptyMemberWarnings = new(intervalMs: 10_000);
    private readonly HashSet<IBootstrapConnection> _dialled = [];

    /// <summary>One event for each dialling loop, set when this node has news.</summary>
    private readonly List<AsyncResetEvent> _changes = [];

    // Guarded by _gate.
    private Action<BootstrapStep>? _onCompleted;
    private bool _isCompleted = identity is { State: BootstrapPhase.Formed };
    private bool _isStopped;
    private string _detail = "";
    private string _loggedDetail = "";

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

    /// <summary>
    /// The other initial members. The list is empty until this node has heard from an initial member that has formed
    /// the cluster.
    /// </summary>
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

    /// <summary>
    /// The peer address of another initial member, according to the initial cluster; null for an unknown name.
    /// </summary>
    public string? AddressOf(string initialMember) =>
        _protocol.Others.FirstOrDefault(other => other.Name == initialMember)?.PeerAddress;

    /// <summary>
    /// Runs the protocol steps that need no peer, and starts connecting to the other initial members.
    /// </summary>
    /// <param name="onCompleted">
    /// Called once when the bootstrap ends, with <see cref="BootstrapAction.Formed"/> or
    /// <see cref="BootstrapAction.Stop"/>. The callback must not block. It is not called if the identity cannot be
    /// written to disk, which is fatal.
    /// </param>
    public void Start(Action<BootstrapStep> onCompleted)
    {
        lock (_gate)
        {
            _onCompleted = onCompleted;
            AdvanceProtocol();
            foreach (Member other in _protocol.Others)
            {
                AsyncResetEvent changed = new(environment.Supervisor);
                _changes.Add(changed);
                environment.Start(Job.Discovery, () => DialAsync(other, changed));
            }
        }
    }

    /// <inheritdoc/>
    public byte[] Respond(string sender, byte[] message)
    {
        BootstrapStatus status = BootstrapCodec.DecodeFrom(sender, message);
        lock (_gate)
        {
            // A sender that has no cluster after the bootstrap has ended may be a member that has lost its disk.
            if (
                _isCompleted
                && !status.IsFormed
                && status.Cluster == ClusterId.None
                && _emptyMemberWarnings.TryPass(environment.NowMs, out _)
            )
            {
                BootstrapLog.EmptyInitialMember(_log, status.From);
            }

            if (_isStopped)
            {
                throw new HandshakeException("this bootstrap attempt has ended");
            }

            ReceiveStatus(status);
            return BootstrapCodec.Encode(_protocol.ResponseTo(status));
        }
    }

    /// <summary>Closes all bootstrap connections.</summary>
    public void Dispose()
    {
        lock (_gate)
        {
            _isStopped = true;
            foreach (IBootstrapConnection connection in _dialled)
            {
                connection.Dispose();
            }

            WakeDiallers();
        }
    }

    /// <summary>The caller must hold <see cref="_gate"/>.</summary>
    private void WakeDiallers() => _changes.ForEach(changed => changed.Set());

    /// <summary>The caller must hold <see cref="_gate"/>.</summary>
    private void ReceiveStatus(BootstrapStatus status)
    {
        if (_protocol.Receive(status, environment.NowMs))
        {
            AdvanceProtocol();
            WakeDiallers();
        }

        NoteProgress();
    }

    /// <summary>
    /// Runs the protocol's steps until the protocol must wait or ends. The caller must hold <see cref="_gate"/>,
    /// because no message may be sent while an identity is being written to disk.
    /// </summary>
    private void AdvanceProtocol()
    {
        if (_isCompleted || _isStopped)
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

            _isCompleted = true;
            _onCompleted?.Invoke(step);
        }
        catch (Exception e)
        {
            _isCompleted = true;
            environment.Fail(e);
        }
    }

    private void Write(NodeIdentity identity)
    {
        writeIdentity(identity);
        BootstrapLog.IdentityWritten(_log, identity.Cluster, identity.Name, identity.Node, identity.State);
    }

    private void NoteProgress()
    {
        if (_isCompleted)
        {
            _detail = "";
            return;
        }

        long nowMs = environment.NowMs;
        _detail = _protocol.Describe(nowMs);
        if (_detail != _loggedDetail && _progress.TryPass(nowMs, out _))
        {
            _loggedDetail = _detail;
            BootstrapLog.Waiting(_log, self.Name, _detail);
        }
    }

    private async Task DialAsync(Member other, AsyncResetEvent changed)
    {
        Backoff delay = new(_limits.RedialMinMs, _limits.RedialMaxMs, environment.NextFraction);
        for (int attempt = 0; ; attempt++)
        {
            string error;
            try
            {
                IReadOnlyList<string> addresses = addressesOf(other);

                // Each attempt tries the next address. The loop repeats only after a failure.
                await ExchangeUntilCompletedAsync(other, addresses[attempt % addresses.Count], delay, changed);
                return;
            }
            catch (Exception e)
                when (e is SocketException or HandshakeException or FormatException or ObjectDisposedException)
            {
                error = e.Message;
            }

            lock (_gate)
            {
                if (_isCompleted || _isStopped)
                {
                    return;
                }

                _protocol.RecordError(other.Name, error);
                NoteProgress();
                changed.Reset();
            }

            await changed.WaitAsync(delay.Next());
        }
    }

    private async Task ExchangeUntilCompletedAsync(Member other, string address, Backoff delay, AsyncResetEvent changed)
    {
        using IBootstrapConnection connection = await environment.Network.ConnectAsync(
            other,
            address,
            _limits.ConnectTimeoutMs
        );
        lock (_gate)
        {
            ObjectDisposedException.ThrowIf(_isStopped, this);
            _dialled.Add(connection);
        }

        try
        {
            HandshakeRequest request = HandshakeRules.CreateBootstrapRequest(self, other.Name);
            byte[]? response = await connection.AskAsync(
                ProtobufMessages.Encode(request),
                HandshakeFrames.MaxRequestBytes,
                _limits.HandshakeTimeoutMs
            );
            HandshakeRules.CheckResponse(HandshakeFrames.ParseResponse(response), request);
            delay.Reset();
            while (!await ExchangeOnceAsync(connection, other, changed))
            {
                await changed.WaitAsync(IntervalMs);
            }
        }
        finally
        {
            lock (_gate)
            {
                _dialled.Remove(connection);
            }
        }
    }

    /// <summary>Sends this node's status, and receives the peer's status.</summary>
    /// <returns>
    /// True if no further status exchange with this peer is needed. The final status message tells the peer that this
    /// node has formed its cluster or is stopping.
    /// </returns>
    private async Task<bool> ExchangeOnceAsync(IBootstrapConnection connection, Member other, AsyncResetEvent changed)
    {
        byte[] message;
        bool isLast;
        lock (_gate)
        {
            isLast = _isCompleted || _isStopped;
            changed.Reset();
            message = BootstrapCodec.Encode(_protocol.StatusFor(other.Name));
        }

        byte[] response = await connection.AskAsync(message, BootstrapCodec.MaxLengthBytes, _limits.HandshakeTimeoutMs)
            ?? throw new HandshakeException("the connection was closed");
        BootstrapStatus status = BootstrapCodec.DecodeFrom(other.Name, response);
        lock (_gate)
        {
            ReceiveStatus(status);
        }

        return isLast;
    }
}
