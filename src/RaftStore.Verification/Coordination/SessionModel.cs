namespace RaftStore.Verification.Coordination;

/// <summary>
/// Checks that a session's write is applied exactly once, and that every retry gets the same response.
/// </summary>
/// <remarks>
/// All writes of a session go to one new key, and write N + 1 is sent only after write N was acknowledged. The
/// session's Nth write must create version N of the session's key.
/// </remarks>
public static class SessionModel
{
    /// <summary>
    /// How many results a session keeps. After write N, the cluster may discard the results of writes 1 to N -
    /// ResultsKept.
    /// </summary>
    public const int ResultsKept = 2;

    /// <summary>The first broken rule; null if there is none.</summary>
    public static RuleViolation? Check(Lifetime session)
    {
        string subject = $"session {session.Grant.Lease}";
        Dictionary<long, long> firstSentUs = new() { [0] = session.Grant.SentUs };
        Dictionary<long, CoordinationCall> responses = [];
        long newest = 0;
        foreach (CoordinationCall call in session.Calls)
        {
            long sequence = call.Sequence;
            firstSentUs.TryAdd(sequence, call.SentUs);
            newest = Math.Max(newest, sequence);
            switch (call.Kind, call.Outcome)
            {
                case (CallKind.Write, CallOutcome.Done)
                    when responses.TryGetValue(sequence, out CoordinationCall? first)
                        && (first.Revision, first.Version) != (call.Revision, call.Version):
                    return new RuleViolation(
                        subject,
                        "gave different responses",
                        $"for number {sequence}, {Describe(first)}, but {Describe(call)}"
                    );
                case (CallKind.Write, CallOutcome.Done) when call.Version != sequence:
                case (CallKind.Read, CallOutcome.Done) when call.Version < responses.Count || call.Version > newest:
                    return new RuleViolation(
                        subject,
                        "did not apply each write once",
                        $"after write {newest}, {call} got version {call.Version}"
                    );
                case (CallKind.Write, CallOutcome.Done):
                    responses.TryAdd(sequence, call);
                    break;

                // The session was renewed by the previous write less than one TTL ago. Within the TTL, the cluster must
                // keep both the session and this write's result.
                case (CallKind.Write, CallOutcome.Gone)
                    when sequence > newest - ResultsKept
                        && call.CompletedUs < firstSentUs[sequence - 1] + session.SafeTtlUs:
                    return new RuleViolation(
                        subject,
                        "was forgotten early",
                        $"for number {sequence}, {call} got session-expired"
                    );
            }
        }

        return null;
    }

    private static string Describe(CoordinationCall write) =>
        $"{write} got revision {write.Revision} and version {write.Version}";
}
