using RaftStore.Client;
using RaftStore.Contracts;
using RaftStore.Kvctl.Terminal;

namespace RaftStore.Kvctl.Sessions;

/// <summary>An option whose value is a <see cref="Moment"/>: a revision, an age or a time.</summary>
internal sealed class MomentOption : Option<string?>
{
    public MomentOption(string name, string description, params string[] aliases)
        : base(name, aliases)
    {
        Description = description;
        HelpName = "MOMENT";
    }

    /// <summary>
    /// Parses a moment. An age becomes a time by this machine's clock, because a node's clock may be the one that is
    /// wrong. An age of zero stays as it is, and means the current revision, whatever the clocks say.
    /// </summary>
    /// <param name="name">The name of the option or argument, for error messages.</param>
    /// <exception cref="UsageException">The text is not a moment, or is in the future.</exception>
    public static Moment Parse(string name, string text)
    {
        if (!Moment.TryParse(text, out Moment? moment))
        {
            throw new UsageException($"{name} '{text}' is not {Moment.Syntax}");
        }

        if (ChangeFormat.IsInFuture(moment.Time))
        {
            throw new UsageException(
                $"{name} '{text}' is in the future; it is now {Moment.Format(DateTimeOffset.UtcNow)}"
            );
        }

        return moment.Age == TimeSpan.Zero ? moment : moment.Fix(DateTimeOffset.UtcNow);
    }

    /// <summary>
    /// Finds the revision of a moment, and warns if the leader's clock is ahead. A revision needs no request.
    /// </summary>
    /// <param name="range">The keys for which the revision is needed.</param>
    /// <exception cref="RaftStoreException">The time is compacted or in doubt.</exception>
    public static async Task<long> ResolveAsync(
        Session session,
        KeyRange range,
        Moment moment,
        CancellationToken cancellationToken
    )
    {
        if (moment.Revision is { } revision)
        {
            return revision;
        }

        ResolvedMoment found = await session.Client.History.ResolveAsync(
            range,
            moment.Age == TimeSpan.Zero ? null : moment,
            session.Consistency,
            cancellationToken
        );
        if (found.NextChangeTime is { } next && ChangeFormat.IsInFuture(next))
        {
            session.Note(
                $"the times from revision {found.Revision + 1} on are in doubt: it is dated {Moment.Format(next)}, which is ahead of this machine's "
                    + $"clock. Using revision {found.Revision}; check it with kvctl log"
            );
        }

        return found.Revision;
    }

    /// <summary>The revision or the time; null if the option is absent.</summary>
    /// <inheritdoc cref="Parse" path="/exception"/>
    public Moment? GetValue(Session session) =>
        session.Parsed.GetValue(this) is { } text
            ? Parse(session.Parsed.GetResult(this)?.IdentifierToken?.Value ?? Name, text)
            : null;

    /// <summary>The moment's revision; null if the option is absent.</summary>
    /// <exception cref="UsageException">The value is not a moment, or is in the future.</exception>
    /// <exception cref="RaftStoreException">The time is compacted or in doubt.</exception>
    public async Task<long?> ResolveAsync(Session session, KeyRange range, CancellationToken cancellationToken) =>
        GetValue(session) is { } moment ? await ResolveAsync(session, range, moment, cancellationToken) : null;
}
