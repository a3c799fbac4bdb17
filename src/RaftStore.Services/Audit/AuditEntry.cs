using RaftStore.Kv;
using RaftStore.Services.Errors;

namespace RaftStore.Services.Audit;

/// <summary>
/// Collects the audit data of one request. The permission check records each key that it checks, so no key access can
/// escape the audit log.
/// </summary>
/// <param name="log">The audit log to write to.</param>
/// <param name="action">The requested action.</param>
/// <param name="who">The caller's name; null if the caller is unauthenticated.</param>
/// <param name="from">Where the request came from.</param>
internal sealed class AuditEntry(AuditLog log, string action, string? who, string? from)
{
    /// <summary>The outcome of a request whose client left before the response.</summary>
    public const string Cancelled = "cancelled";

    private const string Ok = "ok";
    private const string Continued = "continued";

    /// <summary>
    /// The maximum number of keys or ranges per line. If a request needs more lines, every line except the last has the
    /// outcome <c>continued</c>.
    /// </summary>
    private const int MaxKeys = 512;

    /// <summary>Paths and names are cut after this many characters, because an attacker may have chosen them.</summary>
    private const int MaxTextLength = 200;

    /// <summary>The keys of a failed request are cut after this many bytes, because anybody can send one.</summary>
    private const int MaxFailedKeyBytes = 1024;

    /// <summary>
    /// A lease with more keys is logged with their common prefix, because a short request must not cause a long line.
    /// </summary>
    private const int MaxLeaseKeys = 16;

    /// <summary>How many different renewals a stream remembers. Most clients have one lease.</summary>
    private const int MaxRenewals = 64;

    private readonly List<AuditedKeys> _keys = [];
    private HashSet<(long Lease, string Outcome)>? _renewals;
    private string? _about;

    /// <summary>True once the request's outcome is written. Only a stream writes further lines after that.</summary>
    private bool _isWritten;

    /// <summary>
    /// True if the caller used a machine token. The caller's name alone is ambiguous, because a token and a user may
    /// have the same name.
    /// </summary>
    public bool IsOfToken { get; init; }

    /// <summary>The claims <c>iss</c> and <c>sub</c> of the caller's JWT; null without one.</summary>
    public (string Issuer, string? Subject)? Jwt { get; set; }

    /// <summary>The serial number of the connection's client certificate, in hexadecimal; null without one.</summary>
    public string? Serial { get; init; }

    /// <summary>
    /// True if the request may be part of an attempt to flood the audit log. A request counts as a possible flood if
    /// its caller is rate-limited, or if the caller is anonymous although authentication is enabled.
    /// </summary>
    public bool MayBeFlood { get; init; }

    /// <summary>Whether a transaction's comparisons held; null for other requests.</summary>
    public bool? Succeeded { get; set; }

    /// <summary>The revision that the request has read or written; 0 for none.</summary>
    public long Revision { get; set; }

    /// <summary>The earlier revision of a diff or of a list of changes; 0 for none.</summary>
    public long Since { get; set; }

    /// <summary>The lease that the request concerns; 0 for none.</summary>
    public long Lease { get; set; }

    /// <summary>What a change of users, roles or tokens grants and revokes. Each record gets its own line.</summary>
    public IReadOnlyList<AuditedGrants> Grants { get; set; } = [];

    /// <summary>
    /// The outcome of the request's last write, which stands even if the client never gets the response; null if there
    /// is none.
    /// </summary>
    public string? WriteOutcome { get; set; }

    /// <summary>
    /// The error with which to refuse an access, because its line could not be written; otherwise null.
    /// </summary>
    public Problem? Refusal =>
        log.MustRefuse
            ? new Problem(
                ProblemType.Overloaded,
                "The audit log cannot be written, and --audit-log-full refuse forbids requests without it."
            )
            : null;

    /// <summary>The outcome of a request that has ended with this error, or with none.</summary>
    public static string OutcomeOf(Problem? problem) => problem?.Type.Name ?? Ok;

    /// <summary>Records which users, roles or tokens a request affects, or the limits that it sets.</summary>
    public void NoteAbout(string? names) => _about = string.IsNullOrEmpty(names) ? null : Cut(names);

    /// <summary>Records the result of a write.</summary>
    public void NoteWrite(in KvResult result, Problem? problem)
    {
        Revision = result.Revision;
        WriteOutcome = OutcomeOf(problem);
        if (result.Lease is { } lease)
        {
            Lease = lease.Id;
        }
    }

    /// <summary>Records a lease whose keys the request lists, or deletes by ending it.</summary>
    public void NoteKeysOf(KvLease lease, KeyAccess access)
    {
        Lease = lease.Id;
        if (lease.Keys.Count > MaxLeaseKeys)
        {
            byte[] first = lease.Keys.First();
            int commonBytes = first.AsSpan().CommonPrefixLength(lease.Keys.Last());
            Note(KvRange.Prefix(first.AsMemory(0, commonBytes)), access);
            return;
        }

        foreach (byte[] key in lease.Keys)
        {
            Note(KvRange.Only(key), access);
        }
    }

    /// <summary>Records that a part of a transaction has read keys at a revision of its own.</summary>
    public void NotePastRead(KvRange keys, long revision) => Add(new AuditedKeys(keys, IsWrite: false, revision));

    /// <summary>Records the leases under which a transaction puts keys.</summary>
    public void NoteLeases(KvTransaction transaction)
    {
        foreach ((ReadOnlyMemory<byte> key, long lease) in transaction.LeasedKeys)
        {
            Add(new AuditedKeys(KvRange.Only(key.ToArray()), IsWrite: true, Lease: lease));
        }
    }

    /// <summary>
    /// Writes the line of a renewal on a stream, unless the stream has had the same one. Only this method is
    /// thread-safe.
    /// </summary>
    /// <remarks>
    /// The rate limit does not count a stream's messages, so a line for each would let one stream flood the log.
    /// </remarks>
    public void WriteRenewal(long lease, Problem? problem)
    {
        string outcome = OutcomeOf(problem);
        lock (_keys)
        {
            _renewals ??= [];
            if (_renewals.Contains((lease, outcome)))
            {
                return;
            }

            bool isFull = _renewals.Count == MaxRenewals;
            if (!isFull)
            {
                _renewals.Add((lease, outcome));
            }

            Lease = lease;
            Write(outcome, mayBeFlood: isFull);
        }
    }

    /// <summary>Writes a line to the audit log. A stream of watches gets one audit line for each watch.</summary>
    /// <param name="outcome">The request's outcome: <c>ok</c>, or the name of the error.</param>
    public void Write(string outcome)
    {
        // A successful login comes from an anonymous caller too, but must not be throttled. It is recognized by the
        // account that it names or changes.
        bool isLogin = outcome == Ok && (_about is not null || Grants.Count > 0);

        // The rate limit does not count a stream's later messages.
        bool isLaterRefusal = _isWritten && outcome != Ok;
        Write(outcome, mayBeFlood: isLaterRefusal || (MayBeFlood && !isLogin));
    }

    /// <summary>Writes the line at the end of the request, unless the line is already written.</summary>
    /// <param name="isCutOff">
    /// True if this node has closed the connection to free its memory. To a handler, that looks as if the client had
    /// left.
    /// </param>
    public void End(string outcome, bool isCutOff = false)
    {
        if (_isWritten)
        {
            return;
        }

        if (outcome == Cancelled)
        {
            string cause = isCutOff ? ProblemType.Overloaded.Name : Cancelled;
            outcome = WriteOutcome ?? cause;
        }

        Write(outcome);
    }

    private static string Cut(string text) =>
        text.Length <= MaxTextLength ? text : string.Concat(text.EnumerateRunes().Take(MaxTextLength)) + "…";

    /// <summary>Widens a range until its bounds are short. A long key becomes a prefix.</summary>
    private static AuditedKeys Cut(AuditedKeys one)
    {
        byte[] start = one.Keys.Start[..Math.Min(one.Keys.Start.Length, MaxFailedKeyBytes)].ToArray();
        ReadOnlyMemory<byte>? end = one.Keys.End;
        if (end?.Length > MaxFailedKeyBytes)
        {
            end = KvRange.Prefix(end.Value[..MaxFailedKeyBytes]).End;
        }

        return one with
        {
            Keys = end is null ? KvRange.From(start) : KvRange.Between(start, end.Value),
        };
    }

    /// <summary>Records keys that a request accesses or refers to.</summary>
    public void Note(KvRange keys, KeyAccess access)
    {
        // Merge with an entry for exactly the same keys, so a key that is both read and written is listed once. A read
        // also merges with a wider read. A written key is listed separately even if it lies in a listed range.
        bool isWrite = access == KeyAccess.Write;
        int same = _keys.FindIndex(known =>
            known.Keys.Contains(keys) && (keys.Contains(known.Keys) || !(isWrite || known.IsWrite))
        );
        if (same >= 0)
        {
            _keys[same] = _keys[same] with { IsWrite = isWrite || _keys[same].IsWrite };
            return;
        }

        Add(new AuditedKeys(keys, isWrite));
    }

    private void Add(AuditedKeys keys)
    {
        if (_keys.Count == MaxKeys)
        {
            // The line is full. Writing it empties _keys, and the request's last line is still to come.
            Write(Continued);
            _isWritten = false;
        }

        _keys.Add(keys);
    }

    private void Write(string outcome, bool mayBeFlood)
    {
        _isWritten = true;

        // The keys of a failed request are shortened, unless it may have changed them.
        bool mayHaveWritten = WriteOutcome is not null && WriteOutcome != ProblemType.Forbidden.Name;
        AuditedKeys[] keys = outcome is Ok or Continued || mayHaveWritten ? [.. _keys] : [.. _keys.Select(Cut)];
        AuditLine line = new(log.Now, who, from, Cut(action), _about, keys, outcome, Revision, IsOfToken, Succeeded)
        {
            Jwt = Jwt is (string issuer, var subject) ? (Cut(issuer), Cut(subject ?? "")) : null,
            Serial = Serial,
            Since = Since,
            Lease = Lease,
        };
        IEnumerable<AuditLine> lines = Grants
            .Select(record => line with { About = Cut(record.Name), Grants = record })
            .DefaultIfEmpty(line);
        foreach (AuditLine one in lines)
        {
            log.Write(one, mayBeFlood);
        }

        _keys.Clear();
    }
}

/// <summary>A key or range in a line of the audit log.</summary>
/// <param name="Revision">The revision at which they were read; 0 for that of the line.</param>
/// <param name="Lease">The lease under which a transaction puts the key; 0 for none.</param>
internal readonly record struct AuditedKeys(KvRange Keys, bool IsWrite, long Revision = 0, long Lease = 0);

/// <summary>A line of the audit log.</summary>
/// <param name="Skipped">How many lines were discarded by throttling before this line.</param>
internal sealed record AuditLine(
    DateTimeOffset Time,
    string? Who,
    string? From,
    string Action,
    string? About,
    IReadOnlyList<AuditedKeys> Keys,
    string Outcome,
    long Revision,
    bool IsOfToken = false,
    bool? Succeeded = null,
    long Skipped = 0
)
{
    private const int LineOverheadBytes = 1024;
    private const long KeyOverheadBytes = 64;

    /// <inheritdoc cref="AuditEntry.Jwt"/>
    public (string Issuer, string Subject)? Jwt { get; init; }

    /// <inheritdoc cref="AuditEntry.Serial"/>
    public string? Serial { get; init; }

    /// <inheritdoc cref="AuditEntry.Since"/>
    public long Since { get; init; }

    /// <inheritdoc cref="AuditEntry.Lease"/>
    public long Lease { get; init; }

    /// <inheritdoc cref="AuditEntry.Grants"/>
    public AuditedGrants? Grants { get; init; }

    /// <summary>The approximate memory size of the line, in bytes.</summary>
    public long Bytes =>
        LineOverheadBytes
        + (Grants?.Bytes ?? 0)
        + Keys.Sum(one => KeyOverheadBytes + one.Keys.Start.Length + (one.Keys.End?.Length ?? 0));
}
