using static System.FormattableString;

namespace RaftStore.Verification.Coordination;

/// <summary>Checks that a session's write is applied exactly once, and that every retry gets the same response.</summary>
/// <remarks>All writes of a session go to one new key, and write N + 1 is sent only after write N was acknowledged. So write N must create version N.</remarks>
public static class SessionModel
{
    /// <summary>How many results a session keeps. With write N, the client lets the cluster discard the results up to N - ResultsKept.</summary>
    public const int ResultsKept = 2;

    /// <summary>The first broken rule; null if there is none.</summary>
    public static RuleViolation? Check(Lifetime session)
    {
        string subject = Invariant($"session {session.Grant.Lease}");
        Dictionary<long, long> firstSentUs = new() { [0] = session.Grant.SentUs };
        Dictionary<long, Exchange> responses = [];
        long newest = 0;
        foreach (Exchange exchange in session.Exchanges)
        {
            long sequence = exchange.Sequence;
            firstSentUs.TryAdd(sequence, exchange.SentUs);
            newest = Math.Max(newest, sequence);
            switch (exchange.Kind, exchange.Outcome)
            {
                case (ExchangeKind.Write, ExchangeOutcome.Done)
                    when responses.TryGetValue(sequence, out Exchange? first) && (first.Revision, first.Version) != (exchange.Revision, exchange.Version):
                    return new RuleViolation(subject, "gave two answers", Invariant($"for number {sequence}, {Answer(first)}, but {Answer(exchange)}"));
                case (ExchangeKind.Write, ExchangeOutcome.Done) when exchange.Version != sequence:
                case (ExchangeKind.Read, ExchangeOutcome.Done) when exchange.Version < responses.Count || exchange.Version > newest:
                    return new RuleViolation(subject, "did not apply each write once",
                        Invariant($"after write {newest}, {exchange} got version {exchange.Version}"));
                case (ExchangeKind.Write, ExchangeOutcome.Done):
                    responses.TryAdd(sequence, exchange);
                    break;

                // The previous write renewed the session, and the cluster keeps the result until the session expires.
                case (ExchangeKind.Write, ExchangeOutcome.Gone)
                    when sequence > newest - ResultsKept && exchange.CompletedUs < firstSentUs[sequence - 1] + session.SafeTtlUs:
                    return new RuleViolation(subject, "was forgotten early", Invariant($"for number {sequence}, {exchange} got session-expired"));
            }
        }

        return null;
    }

    private static string Answer(Exchange write) => Invariant($"{write} got revision {write.Revision} and version {write.Version}");
}
