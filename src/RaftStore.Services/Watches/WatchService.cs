using RaftStore.Cluster.Overload;
using RaftStore.Node.Watches;
using RaftStore.Services.Audit;
using RaftStore.Services.Auth;
using RaftStore.Services.Errors;
using RaftStore.Services.Keys;
using RaftStore.Services.Overload;

namespace RaftStore.Services.Watches;

/// <summary>Opens watches for every API. Thread-safe.</summary>
internal sealed class WatchService(
    LocalNode host,
    KvService store,
    Authorizer permissions,
    FairQueuing fairness,
    ServerSettings settings
)
{
    /// <summary>The memory of an idle watch, without its keys.</summary>
    private const int WatchBytes = 2 << 10;

    /// <summary>How long <see cref="RefusedClient"/> names a client, so that an operator has time to look.</summary>
    private const int RefusalShownMs = 600_000;

    private readonly WatchHub _hub = new(host, maxStalenessMs: 2L * settings.MaxElectionTimeoutMs);
    private long _refusedMs;

    /// <summary>The client that was last refused for lack of room; null if none was lately.</summary>
    public string? RefusedClient
    {
        get => host.Clock.NowMs - _refusedMs < RefusalShownMs ? field : null;
        private set;
    }

    /// <summary>The size of the changes that are buffered for slow watches, in bytes.</summary>
    public long BacklogBytes => _hub.BacklogBytes;

    /// <summary>Schedules the progress notifications of etcd's API.</summary>
    public ProgressNotifier Progress =>
        LazyInitializer.EnsureInitialized(ref field, () =>
            new ProgressNotifier(host.Supervisor, settings.EtcdProgressMs, () =>
                host.Replica?.View is { } view ? (_hub.Seen, view.MiddleRevision, view.ChangeCount) : default
            )
        );

    /// <summary>Creates the owner for the watches of one request.</summary>
    public WatchOwner NewOwner(in ServiceCallContext call) => new(host, _hub, fairness, call);

    /// <inheritdoc cref="Authorizer.TryCatchUpAsync"/>
    public ValueTask<bool> TryCatchUpAsync() => permissions.TryCatchUpAsync();

    /// <summary>Begins a watch.</summary>
    /// <param name="after">
    /// The watch reports the changes after this revision. If null, the watch starts at the cluster's current revision.
    /// </param>
    /// <param name="owner">
    /// The owner of the call's watches; null if this is the only one. An owner calls <see cref="TryCatchUpAsync"/>
    /// itself.
    /// </param>
    public async ValueTask<(WatchStream? Stream, Problem? Problem)> WatchAsync(
        ServiceCallContext call,
        WatchQuery query,
        long? after,
        WatchOwner? owner = null
    )
    {
        (WatchStream? stream, Problem? problem) = await OpenAsync(call, query, after, owner);
        call.Audit?.Write(AuditEntry.OutcomeOf(problem));
        return (stream, problem);
    }

    private async ValueTask<(WatchStream? Stream, Problem? Problem)> OpenAsync(
        ServiceCallContext call,
        WatchQuery query,
        long? after,
        WatchOwner? owner
    )
    {
        call.Audit?.Note(query.Keys, KeyAccess.Read);
        if (call.Audit?.Refusal is { } unlogged)
        {
            return (null, unlogged);
        }

        // With a start revision, the read below is stale. But the caller's permissions should be the newest.
        if (after is not null && owner is null && call.Caller.IsAuthenticated)
        {
            await TryCatchUpAsync();
        }

        ReadOutcome read = await store.ReadAsync(call, new ReadConstraints(IsStale: after is not null));
        if (read.View is not { } view || read.Problem is not null)
        {
            return (null, read.Problem);
        }

        if (!view.MayRead(query.Keys))
        {
            call.Audit?.Write(ProblemType.Forbidden.Name);
            throw new AccessDeniedException(view.Permissions.IsAuthenticated);
        }

        call.Audit?.Revision = after ?? view.Revision;
        long first = view.WatchableRevisionOf(query.Keys);
        if (after < first - 1 && (!MayResume(owner, view, after.Value) || after < view.Past.ErasedBefore(query.Keys)))
        {
            return (
                null,
                new Problem(
                    ProblemType.Compacted,
                    $"The changes before revision {first} have been compacted. Read the present values, then watch from revision {first} or later."
                )
                {
                    StoreRevision = view.Revision,
                }
            );
        }

        owner ??= NewOwner(call);
        int idleBytes = WatchBytes + query.Keys.Start.Length + query.Keys.End.GetValueOrDefault().Length;
        if (owner.Memory.TryAcquire(MemoryUse.Watch, idleBytes) is not { } memory)
        {
            return (null, Refuse(call.Caller));
        }

        return (new WatchStream(owner, query, after ?? view.Revision, view, memory), null);
    }

    /// <summary>
    /// True if a watch may begin at a compacted revision. Its first read then looks for changes that it has missed.
    /// </summary>
    private static bool MayResume(WatchOwner? owner, KvView view, long after) =>
        owner is { ResumesUnchangedKeys: true } && after >= view.ResumableRevision;

    /// <summary>Returns the error for a watch or a stream that has no room, and records its client.</summary>
    /// <param name="reason">Null if it does not fit into <see cref="MemoryBudget.Resident"/>.</param>
    public Problem Refuse(in Caller caller, string? reason = null)
    {
        _refusedMs = host.Clock.NowMs;
        RefusedClient = $"{caller.Name ?? "a client"} at {caller.From}";
        return new(
            ProblemType.Overloaded,
            reason
                ?? "This client has used its share of the node's memory for connections and watches: "
                    + $"{host.Budget.Resident.HeldBy(caller.Client) >> 10} KiB (--max-memory). End some, or use another node."
        );
    }
}
