namespace RaftStore.Client;

/// <summary>Which <see cref="CallQueue"/> a call waits in. A backlog in one lane does not delay the others.</summary>
internal enum CallLane
{
    /// <summary>The call never waits: a lock wait, a login, or a request to one specific node.</summary>
    None,

    /// <summary>Linearizable reads.</summary>
    Reads,

    /// <summary>Reads that also work without a leader, so they must not wait behind those that need one.</summary>
    StaleReads,

    /// <summary>The application's writes.</summary>
    Writes,

    /// <summary>The requests that start a watch. An open watch holds no slot.</summary>
    Watches,

    /// <summary>Lease renewals and probes.</summary>
    Heartbeats,

    /// <summary>
    /// Requests that other calls wait for: releasing a lock, opening the session, and discovering the members.
    /// </summary>
    Housekeeping,
}
