using RaftStore.Kv;

namespace RaftStore.Services.Audit;

/// <summary>Collects the audit data of one request. The permission check records each key that it checks, so no key access can escape the audit log.</summary>
/// <param name="log">The audit log to write to.</param>
/// <param name="action">The requested action.</param>
/// <param name="who">The caller's name; null if the caller is unauthenticated.</param>
/// <param name="from">Where the request came from.</param>
internal sealed class AuditEntry(AuditLog log, string action, string? who, string? from)
{
    /// <summary>The maximum number of keys or ranges per line. If a request needs more lines, every line except the last has the outcome
    /// <c>continued</c>.</summary>
    private const int MaxKeys = HardLimits.MaxPlainOperations;

    /// <summary>Paths and names are cut after this many characters, because an attacker may have chosen them.</summary>
    private const int MaxTextLength = 200;

    private readonly List<AuditedKeys> _keys = [];
    private string? _about;
    private long _revision;
    private bool _isWritten;

    /// <summary>True if the caller used a machine token. The caller's name alone is ambiguous, because a token and a user may have the same name.</summary>
    public bool IsOfToken { get; init; }

    /// <summary>True if the request may be part of an attempt to flood the audit log. A request counts as a possible flood if its caller is rate-limited, or if
    /// the caller is anonymous although authentication is enabled.</summary>
    public bool MayBeFlood { get; init; }

    /// <summary>Whether a transaction's comparisons held; null for other requests.</summary>
    public bool? Succeeded { get; set; }

    /// <summary>Wraps the caller's permissions, so that every key that is checked is also recorded in this audit entry.</summary>
    /// <param name="revision">The store revision that the request reads; 0 for none.</param>
    public AccountPermissions Telling(AccountPermissions granted, long revision)
    {
        NoteRevision(revision);
        return granted.WithObserver(Note);
    }

    /// <summary>Records which users, roles or tokens a request affects, or the limits that it sets.</summary>
    public void NoteAbout(string? names) => _about = names is null ? null : Cut(names);

    /// <summary>Records the revision that a request has written or read.</summary>
    public void NoteRevision(long revision) => _revision = Math.Max(_revision, revision);

    /// <summary>Writes a line to the audit log. A stream of watches gets one audit line for each watch.</summary>
    /// <param name="outcome">The request's outcome: <c>ok</c>, or the name of the error.</param>
    public void Write(string outcome)
    {
        _isWritten = true;
        bool isLogin = outcome == "ok" && _about is not null;
        AuditLine line = new(DateTimeOffset.UtcNow, who, from, Cut(action), _about, [.. _keys], outcome, _revision, IsOfToken, Succeeded);
        log.Write(line, mayBeFlood: MayBeFlood && !isLogin);
        _keys.Clear();
    }

    /// <summary>Writes the line at the end of the request, unless the line is already written.</summary>
    public void End(string outcome)
    {
        if (!_isWritten)
        {
            Write(outcome);
        }
    }

    private static string Cut(string text) => text.Length <= MaxTextLength ? text : string.Concat(text.EnumerateRunes().Take(MaxTextLength)) + "…";

    /// <summary>Records keys that a request accesses or refers to.</summary>
    public void Note(KeyRange keys, KeyAccess access)
    {
        // A written key is listed separately even if it lies in a listed range. A key that is both read and written is listed once.
        bool isWrite = access == KeyAccess.Write;
        int same = _keys.FindIndex(known => known.Keys.Contains(keys) && (keys.Contains(known.Keys) || !(isWrite || known.IsWrite)));
        if (same >= 0)
        {
            _keys[same] = _keys[same] with { IsWrite = isWrite || _keys[same].IsWrite };
            return;
        }

        if (_keys.Count == MaxKeys)
        {
            Write("continued");
            _isWritten = false;
        }

        _keys.Add(new AuditedKeys(keys, isWrite));
    }
}

/// <summary>A key or range in a line of the audit log.</summary>
internal readonly record struct AuditedKeys(KeyRange Keys, bool IsWrite);

/// <summary>A line of the audit log.</summary>
/// <param name="Skipped">How many lines were discarded by throttling before this line.</param>
internal sealed record AuditLine(
    DateTimeOffset Time, string? Who, string? From, string Action, string? About, IReadOnlyList<AuditedKeys> Keys, string Outcome, long Revision,
    bool IsOfToken = false, bool? Succeeded = null, long Skipped = 0)
{
    /// <summary>The approximate memory size of the line, in bytes.</summary>
    public long Bytes => 1024 + Keys.Sum(one => 64L + one.Keys.Start.Length + (one.Keys.End?.Length ?? 0));
}
