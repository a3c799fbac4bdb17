using static System.FormattableString;

namespace RaftStore.Verification.Coordination;

/// <summary>A session's write is applied exactly once, and every repetition gets the same answer.</summary>
/// <remarks>All writes of a session go to one new key, and write N + 1 is sent only after write N was acknowledged. So write N must make version N.</remarks>
public static class SessionModel
{
    /// <summary>With write N, a client lets the cluster forget the results up to N minus this.</summary>
    public const int ResultsKept = 2;

    /// <summary>The first broken rule; null if there is none.</summary>
    public static Breach? Check(Tenure session)
    {
        string subject = Invariant($"session {session.Grant.Lease}");
        Dictionary<long, long> firstSentUs = new() { [0] = session.Grant.SentUs };
        Dictionary<long, Exchange> answers = [];
        long newest = 0;
        foreach (Exchange exchange in session.Exchanges)
        {
            long sequence = exchange.Sequence;
            firstSentUs.TryAdd(sequence, exchange.SentUs);
            newest = Math.Max(newest, sequence);
            switch (exchange.Kind, exchange.Outcome)
            {
                case (ExchangeKind.Write, ExchangeOutcome.Done)
                    when answers.TryGetValue(sequence, out Exchange? first) && (first.Revision, first.Version) != (exchange.Revision, exchange.Version):
                    return new Breach(subject, "gave two answers", Invariant($"for number {sequence}, {Answer(first)}, but {Answer(exchange)}"));
                case (ExchangeKind.Write, ExchangeOutcome.Done) when exchange.Version != sequence:
                case (ExchangeKind.Read, ExchangeOutcome.Done) when exchange.Version < answers.Count || exchange.Version > newest:
                    return new Breach(subject, "did not apply each write once", Invariant($"after write {newest}, {exchange} got version {exchange.Version}"));
                case (ExchangeKind.Write, ExchangeOutcome.Done):
                    answers.TryAdd(sequence, exchange);
                    break;

                // The write before this one renewed the session, and a result is remembered for as long as a session lives.
                case (ExchangeKind.Write, ExchangeOutcome.Gone)
                    when sequence > newest - ResultsKept && exchange.AnsweredUs < firstSentUs[sequence - 1] + session.SafeTtlUs:
                    return new Breach(subject, "was forgotten early", Invariant($"for number {sequence}, {exchange} got session-expired"));
            }
        }

        return null;
    }

    private static string Answer(Exchange write) => Invariant($"{write} got revision {write.Revision} and version {write.Version}");
}
