using RaftStore.Kv;

namespace RaftStore.Services.Audit;

/// <summary>What the audit log will say about one request. It collects the keys where their permissions are checked, so no request can touch a key without a
/// trace.</summary>
/// <param name="log">Where it is written.</param>
/// <param name="action">What was asked for.</param>
/// <param name="who">The caller's name; null if it is unauthenticated.</param>
/// <param name="from">Where the request came from.</param>
internal sealed class AuditEntry(AuditLog log, string action, string? who, string? from)
{
    /// <summary>How many keys or ranges a line names. A request with more has further lines before its last, with the outcome <c>continued</c>.</summary>
    private const int MaxKeys = HardLimits.MaxPlainOperations;

    /// <summary>Paths and names are cut after this many characters, because an attacker may have chosen them.</summary>
    private const int MaxTextLength = 200;

    private readonly List<AuditedKeys> _keys = [];
    private string? _about;
    private long _revision;
    private bool _isWritten;

    /// <summary>True if a machine's token asked. A user may have the same name.</summary>
    public bool IsOfToken { get; init; }

    /// <summary>True if no limit holds back such requests: the sender has no name though one is needed, or is over their rate already.</summary>
    public bool MayBeFlood { get; init; }

    /// <summary>Whether a transaction's comparisons held; null for other requests.</summary>
    public bool? Succeeded { get; set; }

    /// <summary>Wraps permissions so that every key that is checked against them is recorded.</summary>
    /// <param name="revision">The revision that is read; 0 for none.</param>
    public AccountPermissions Telling(AccountPermissions granted, long revision)
    {
        NoteRevision(revision);
        return granted.WithObserver(Note);
    }

    /// <summary>Notes which users, roles or tokens a request is about.</summary>
    public void NoteAbout(string? names) => _about = names is null ? null : Cut(names);

    /// <summary>Notes the revision that a request has made or read.</summary>
    public void NoteRevision(long revision) => _revision = Math.Max(_revision, revision);

    /// <summary>Writes a line. A stream of watches has one for each.</summary>
    /// <param name="outcome"><c>ok</c>, or what was wrong.</param>
    public void Write(string outcome)
    {
        _isWritten = true;
        bool isLogin = outcome == "ok" && _about is not null;
        AuditLine line = new(DateTimeOffset.UtcNow, who, from, Cut(action), _about, [.. _keys], outcome, _revision, IsOfToken, Succeeded);
        log.Write(line, mayBeFlood: MayBeFlood && !isLogin);
        _keys.Clear();
    }

    /// <summary>Writes the line at the end of the request, unless that has been done.</summary>
    public void End(string outcome)
    {
        if (!_isWritten)
        {
            Write(outcome);
        }
    }

    private static string Cut(string text) => text.Length <= MaxTextLength ? text : string.Concat(text.EnumerateRunes().Take(MaxTextLength)) + "…";

    private void Note(KeyRange keys, KeyAccess access)
    {
        // A range must not hide a write within it. But a key that is both read and written is named once.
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
/// <param name="Skipped">How many lines of a flood were left out before it.</param>
internal sealed record AuditLine(
    DateTimeOffset Time, string? Who, string? From, string Action, string? About, IReadOnlyList<AuditedKeys> Keys, string Outcome, long Revision,
    bool IsOfToken = false, bool? Succeeded = null, long Skipped = 0)
{
    /// <summary>About how much memory it takes.</summary>
    public long Bytes => 1024 + Keys.Sum(one => 64L + one.Keys.Start.Length + (one.Keys.End?.Length ?? 0));
}
