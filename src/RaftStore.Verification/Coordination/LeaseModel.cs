namespace RaftStore.Verification.Coordination;

/// <summary>
/// Checks that a lease never expires early, that its keys are deleted together, and that neither the lease nor its keys
/// reappear. A lease may expire late, because cluster time does not advance without a leader.
/// </summary>
public static class LeaseModel
{
    /// <summary>How many keys a client attaches to a lease, all in one transaction.</summary>
    public const int Keys = 3;

    /// <summary>The first broken rule; null if there is none.</summary>
    public static RuleViolation? Check(Lifetime lease) => Check(lease, $"lease {lease.Grant.Lease}");

    /// <summary>Checks the history of a lease, which may also belong to a session or a lock.</summary>
    internal static RuleViolation? Check(Lifetime lease, string subject)
    {
        long safeUntilUs = lease.SafeUntilUs();
        bool hadKeys = false;
        CoordinationCall? end = null;
        foreach (
            CoordinationCall call in lease.Calls.Where(call => call.Outcome is CallOutcome.Done or CallOutcome.Gone)
        )
        {
            if (call.Keys is not (0 or Keys))
            {
                return new RuleViolation(subject, "had only some of its keys", $"{call} found {call.Keys} of {Keys}");
            }

            bool isAlive = call.IsDone && (call.Kind != CallKind.Read || call.Keys > 0);
            if (isAlive && end is not null)
            {
                return new RuleViolation(subject, "came back", $"it was gone after {end}, but {call} found it");
            }

            // Finding no keys proves that the lease has ended only if an earlier response confirmed that the keys were
            // written.
            hadKeys |= isAlive && call.Kind is CallKind.Write or CallKind.Read;
            if (call.Outcome == CallOutcome.Gone || call.Kind == CallKind.Release || (hadKeys && !isAlive))
            {
                end ??= call;
            }
        }

        return end?.CompletedUs < safeUntilUs
            ? new RuleViolation(
                subject,
                "ended early",
                $"it had to last until {safeUntilUs / 1e6:0.000} s, but {end} found it gone"
            )
            : null;
    }
}
