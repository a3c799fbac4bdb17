namespace RaftStore.Verification.Coordination;

/// <summary>A quota's usage and the contents of its prefix, both read at the same revision.</summary>
/// <param name="ReportedBytes">The usage that the cluster reported for the quota; null if it reported no quota.</param>
/// <param name="ListedBytes">The total size of the prefix's keys and values, according to a list request.</param>
/// <param name="Writes">
/// The sequence numbers (<see cref="CoordinationCall.Sequence"/>) of the requests that wrote the values under the
/// prefix.
/// </param>
public sealed record QuotaUsageObservation(long? ReportedBytes, long ListedBytes, IReadOnlyList<long> Writes);

/// <summary>
/// Checks that a prefix never exceeds its quota, that its usage is exact, and that a refused write is never visible.
/// </summary>
/// <remarks>
/// The quota was set while the prefix was empty, and does not change. Each write is sent once, and has its own sequence
/// number.
/// </remarks>
public static class QuotaModel
{
    /// <summary>The broken rules.</summary>
    /// <param name="maxBytes">The quota.</param>
    /// <param name="calls">
    /// The requests of all clients, in any order. A write that the quota refused has the outcome
    /// <see cref="CallOutcome.Gone"/>.
    /// </param>
    public static IEnumerable<RuleViolation> Check(long maxBytes, IReadOnlyCollection<CoordinationCall> calls)
    {
        const string Subject = "the quota";
        Dictionary<long, CoordinationCall> refused = calls
            .Where(call => call is { Kind: CallKind.Write, Outcome: CallOutcome.Gone or CallOutcome.NotApplied })
            .ToDictionary(call => call.Sequence);
        foreach (CoordinationCall read in calls)
        {
            if (read.Quota is not { } seen)
            {
                continue;
            }

            if (seen.ListedBytes > maxBytes)
            {
                yield return new RuleViolation(
                    Subject,
                    "was exceeded",
                    $"{read} listed {seen.ListedBytes} bytes, but the limit is {maxBytes}"
                );
            }

            if (seen.ReportedBytes != seen.ListedBytes)
            {
                string reported = seen.ReportedBytes is { } bytes ? $"a usage of {bytes}" : "no quota";
                yield return new RuleViolation(
                    Subject,
                    "had a wrong usage",
                    $"{read} listed {seen.ListedBytes} bytes at revision {read.Revision}, but the cluster reported {reported}"
                );
            }

            foreach (long write in seen.Writes.Distinct().Where(refused.ContainsKey))
            {
                yield return new RuleViolation(
                    Subject,
                    "let a refused write through",
                    $"{read} saw the value of {refused[write]}"
                );
            }
        }
    }
}
