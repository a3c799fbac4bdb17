using RaftStore.Cluster.Overload;
using RaftStore.Simulation.Machines;
using RaftStore.Simulation.Model;
using RaftStore.Simulation.Tracing;

namespace RaftStore.Simulation.Clients;

/// <summary>A client with at most one request in progress. The client never repeats a write.</summary>
internal sealed class SimulatedClient(SimulatedWorld world, Workload workload, int number, string account)
{
    private const long RequestTimeoutMs = 3_000;
    private const int BytesPerSeat = 512;

    private readonly RequestFlowId _flow = new(new ClientId(Account: 1, account, Address: null), Connection: number);
    private SimulatedMachine? _machine;
    private SimulatedRequest? _request;
    private ValueTask<ProposalOutcome> _write;
    private ValueTask<RefusalReason> _read;
    private ConcurrencyPermit _permit;
    private bool _isQueued;
    private long _dueUs;
    private long _sentAt;
    private long _begun;
    private long _committedAtBegin;
    private long _compactedAtBegin;
    private long _seenRevision;
    private bool _isQuarantined;
    private bool _isFinal;
    private int _finalResponses;

    /// <summary>True at the end of a run, when the client has only its final write and read left to do.</summary>
    public bool IsFinishing { get; set; }

    /// <summary>True once the client's last write and last read have completed.</summary>
    public bool IsFinished => _finalResponses >= 2;

    /// <summary>Schedules the next request.</summary>
    public void Think()
    {
        if (!IsFinished)
        {
            _dueUs = workload.DrawDueUs(_dueUs);
            world.Events.At(_dueUs, Send);
        }
    }

    /// <summary>Handles the response to the pending request, if it has arrived.</summary>
    /// <returns>True if the response had arrived, so that the client no longer waits.</returns>
    public bool TakeResponse()
    {
        SimulatedRequest request = _request!;
        if (_isQueued || !(request.Command is null ? _read.IsCompleted : _write.IsCompleted))
        {
            return false;
        }

        bool onResponse = request.Command is null ? TakeRead(request, _read.Result) : TakeWrite(request, _write.Result);
        _machine!.Admission?.Release(_permit, hasSucceeded: onResponse);
        _finalResponses += onResponse && _isFinal ? 1 : 0;
        Think();
        return true;
    }

    /// <summary>
    /// Called when the machine with this client's pending request has stopped. No response will come.
    /// </summary>
    public void MachineEnded()
    {
        if (_request!.Command is not null)
        {
            NoteUnknown(_request);
        }

        Think();
    }

    private void Send()
    {
        _machine = workload.DrawMachine();
        if (!_machine.IsUp)
        {
            // The randomly chosen machine is down, so nothing was sent. The client retries soon.
            world.Events.After(workload.DrawRetryUs(), Send);
            return;
        }

        _isFinal = IsFinishing;
        _request =
            !IsFinishing ? workload.DrawRequest(number, _seenRevision)
            : _finalResponses == 0 ? workload.LastWrite()
            : workload.LastRead();
        _begun = workload.History.Begin();
        _sentAt = workload.Operations.Now();
        _committedAtBegin = workload.Invariants.Model.Index;
        _compactedAtBegin = workload.CompactedRevision;
        long deadlineMs = _machine.NowMs + RequestTimeoutMs;
        workload.Asked(_machine, this);
        if (_machine.Admission is { } admission)
        {
            _isQueued = true;
            admission.Admit(
                _flow,
                1 + ((_request.Command?.Length ?? 0) / BytesPerSeat),
                RequestTimeoutMs * 3 / 4,
                permit => Submit(permit, deadlineMs)
            );
        }
        else
        {
            Submit(default(ConcurrencyPermit), deadlineMs);
        }
    }

    /// <param name="permit">Null if fair queuing has rejected the request.</param>
    private void Submit(ConcurrencyPermit? permit, long deadlineMs)
    {
        (_isQueued, _permit) = (false, permit.GetValueOrDefault());
        _isQuarantined = _machine!.Replica!.Status.Divergence is not null;
        if (permit is null)
        {
            _write = new(new ProposalOutcome(WriteCertainty.NotApplied, RefusalReason.Overloaded, default));
            _read = new(RefusalReason.Overloaded);
        }
        else if (_request!.Command is not null)
        {
            _write = _machine.Replica!.WriteAsync(_request.Command, deadlineMs);
        }
        else if (_request.Kind == RequestKind.ReadAtLeast)
        {
            _read = _machine.Replica!.WaitForRevisionAsync(_request.Revision, deadlineMs);
        }
        else
        {
            _read = _machine.Replica!.ConfirmReadAsync(deadlineMs);
        }

        workload.Poll(_machine);
    }

    private bool TakeRead(SimulatedRequest request, RefusalReason refusal)
    {
        world.Trace.Note(((long)number << 8) + (long)refusal);
        world.Coverage.Hit("read refused while a snapshot was loaded", refusal == RefusalReason.Loading ? 1 : 0);
        if (refusal != RefusalReason.None || _machine!.Replica!.View is not { } view)
        {
            workload.Counts.ReadsRefused++;
            return false;
        }

        CheckMayRespond(request);
        workload.Counts.ReadsCompleted++;
        long revision = view.Revision;
        switch (request.Kind)
        {
            case RequestKind.ReadAtLeast:
                // The response may be stale, but never older than any revision that this client has already seen.
                SimAssert.That(
                    revision >= request.Revision,
                    $"a read at revision {request.Revision} or later was served at {revision}"
                );
                _begun = request.Revision;
                world.Coverage.Hit("read served at its minimum revision");
                break;
            case RequestKind.ReadPast
                when view.Past.Of(range: default, request.Revision) != RevisionAvailability.Readable:
                world.Coverage.Hit($"past revision refused as {view.Past.Of(range: default, request.Revision)}");
                Workload.CheckCompacted(view, _compactedAtBegin);
                return true;
            case RequestKind.ReadPast:
                revision = request.Revision;
                _begun = 0;
                world.Coverage.Hit("past revision read");
                break;
        }

        using KvReader reader = view.OpenReader();
        bool found = reader.TryGet(Encoding.ASCII.GetBytes(request.Key!), revision, out StoredItem item);
        NoteRead(request.Key!, found ? item : null, revision);
        if (!IsExcused(found ? item : null))
        {
            (long atRevision, long newest) = (
                request.Kind == RequestKind.Read ? -1 : revision,
                request.Kind == RequestKind.ReadAtLeast ? -1 : view.Revision
            );
            workload.Operations.Read(number, _sentAt, request.Key!, found ? item : null, atRevision, newest);
        }

        _seenRevision = Math.Max(_seenRevision, revision);
        workload.Read(view, request.Key!, revision);
        if (request.Kind != RequestKind.ReadAtLeast)
        {
            Workload.CheckCompacted(view, _compactedAtBegin);
        }

        return true;
    }

    private bool TakeWrite(SimulatedRequest request, ProposalOutcome outcome)
    {
        world.Trace.Note(((long)number << 8) + ((long)outcome.Certainty << 4) + (long)outcome.Reason);
        switch (outcome.Certainty)
        {
            case WriteCertainty.Applied:
                CheckMayRespond(request);
                workload.Counts.WritesApplied++;
                NoteApplied(request, outcome.Result);
                return true;
            case WriteCertainty.NotApplied when request.Kind == RequestKind.Coordinate:
                workload.Coordination.OnNoResponse(number, request);
                return false;
            case WriteCertainty.NotApplied:
                // Leave the rejected write out of the history. If a read later returns the rejected value, the
                // linearizability check fails.
                workload.Counts.WritesNotApplied++;
                return false;
            case WriteCertainty.Unknown:
                NoteUnknown(request);
                return false;
            default:
                throw new SimulationFailureException($"a write ended as {outcome.Certainty}");
        }
    }

    private void NoteApplied(SimulatedRequest request, KvResult result)
    {
        if (request.Kind == RequestKind.Write)
        {
            workload.Operations.Written(number, _sentAt, request, result);
        }

        workload.OnResponse(result.Revision);
        _seenRevision = Math.Max(_seenRevision, result.Revision);
        if (request.Kind == RequestKind.Coordinate)
        {
            workload.Invariants.Model.OnResponse(request, _committedAtBegin, result);
            workload.Coordination.OnResponse(number, request, result);
        }
        else if (request.Kind == RequestKind.Quota)
        {
            workload.Invariants.Model.OnResponse(request, _committedAtBegin, result);
        }
        else if (
            request.Kind == RequestKind.Compact
            && result.Status is (KvStatus.Done or KvStatus.AlreadyCompacted or KvStatus.FutureRevision)
        )
        {
            world.Coverage.Hit($"compaction ended as {result.Status}");
            workload.Compacted(result.Status == KvStatus.Done ? request.Revision : 0);
        }
        else if (request.Kind == RequestKind.ChangeSettings && result.Status == KvStatus.Done)
        {
            world.Coverage.Hit("setting changed");
        }
        else if (result.Status == KvStatus.ConditionFailed)
        {
            // When a condition fails, the item is returned without its value. If the key exists, the failed condition
            // is verified only later, by the linearizability check.
            if (result.Previous is null)
            {
                NoteRead(request.Key!, null, result.Revision);
            }
        }
        else if (result.Status != KvStatus.Done)
        {
            throw new SimulationFailureException($"a small write ended as {result.Status}");
        }
        else if (request.Value is null && result.Deleted == 0)
        {
            foreach (string key in KeysOf(request))
            {
                workload.History.ReadCompleted(key, null, 0, result.Revision, _begun);
            }
        }
        else
        {
            workload.Invariants.Acknowledged(result.Revision);
            foreach (string key in KeysOf(request))
            {
                workload.History.WriteAcknowledged(key, request.Value, result.Revision, _begun);
            }
        }
    }

    private void NoteRead(string key, StoredItem? item, long revision)
    {
        if (!IsExcused(item))
        {
            workload.History.ReadCompleted(key, ValueOf(item), item?.ModRevision ?? 0, revision, _begun);
        }
    }

    private bool IsExcused(StoredItem? item) => workload.Invariants.Corruption.IsExpected(_machine!, ValueOf(item));

    private static string? ValueOf(StoredItem? item) =>
        item is { } held ? Encoding.ASCII.GetString(held.Value.Span) : null;

    private void CheckMayRespond(SimulatedRequest request) =>
        SimAssert.That(
            !_isQuarantined,
            $"{_machine!.Id} serves a request ({request.Kind}) that arrived while it was quarantined"
        );

    private void NoteUnknown(SimulatedRequest request)
    {
        workload.Counts.WritesUnknown++;
        if (request.Kind == RequestKind.Coordinate)
        {
            workload.Coordination.OnNoResponse(number, request);
        }

        if (request.Kind == RequestKind.Write)
        {
            workload.Operations.Unknown(number, _sentAt, request);
        }

        foreach (string key in KeysOf(request))
        {
            workload.History.WriteUnknown(key, request.Value);
        }
    }

    private static IEnumerable<string> KeysOf(SimulatedRequest request) =>
        request.Kind != RequestKind.Write ? []
        : request.Key is null ? Workload.AllKeys
        : [request.Key];
}
