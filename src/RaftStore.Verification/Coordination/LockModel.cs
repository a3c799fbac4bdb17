namespace RaftStore.Verification.Coordination;

/// <summary>
/// Checks that a lock's tokens only increase, that its holders never overlap, and that no fenced write is applied after
/// one with a higher token. Each acquisition of the lock is also checked as a lease.
/// </summary>
/// <remarks>
/// Grants with an unknown outcome are left out. Omitting a grant is safe, because the rules hold for any two lock
/// holders, even if another client held the lock in between.
/// </remarks>
public static class LockModel
{
    /// <summary>The broken rules; empty if there are none.</summary>
    /// <param name="holds">All acknowledged acquisitions of one lock, in any order.</param>
    public static IEnumerable<RuleViolation> Check(IEnumerable<Lifetime> holds)
    {
        Lifetime[] byToken = [.. holds.OrderByDescending(TokenOf)];
        Dictionary<long, RuleViolation> lateWrites = FindLateWrites(byToken.SelectMany(AppliedWrites));

        // The loop runs from the highest token down. Of the grants seen so far, "next" has the lowest token, and
        // "first" was acknowledged earliest.
        CoordinationCall? next = null;
        CoordinationCall? first = null;
        foreach (Lifetime hold in byToken)
        {
            RuleViolation? violation = next is null ? null : Compare(hold, next, first!);
            violation ??= lateWrites.GetValueOrDefault(TokenOf(hold))
                ?? LeaseModel.Check(hold, SubjectOf(TokenOf(hold)));
            if (violation is not null)
            {
                yield return violation;
            }

            next = hold.Grant;
            if (first is null || hold.Grant.CompletedUs <= first.CompletedUs)
            {
                first = hold.Grant;
            }
        }
    }

    /// <summary>Finds the tokens that wrote after a higher token. Revisions order the writes without a clock.</summary>
    private static Dictionary<long, RuleViolation> FindLateWrites(IEnumerable<(long Token, long Revision)> writes)
    {
        Dictionary<long, RuleViolation> late = [];
        (long Token, long Revision) highest = default;
        foreach ((long Token, long Revision) write in writes.OrderBy(write => write.Revision))
        {
            if (write.Token >= highest.Token)
            {
                highest = write;
                continue;
            }

            late.TryAdd(
                write.Token,
                new RuleViolation(
                    SubjectOf(write.Token),
                    "wrote after a later holder",
                    $"it wrote revision {write.Revision}, but token {highest.Token} wrote revision {highest.Revision}"
                )
            );
        }

        return late;
    }

    /// <summary>
    /// Checks an acquisition against two later grants: the one with the next token, and the earliest one.
    /// </summary>
    private static RuleViolation? Compare(Lifetime hold, CoordinationCall next, CoordinationCall first)
    {
        string subject = SubjectOf(TokenOf(hold));
        if (next.Revision == TokenOf(hold))
        {
            return new RuleViolation(subject, "was granted twice", $"by {hold.Grant} and by {next}");
        }

        if (first.CompletedUs < hold.Grant.SentUs)
        {
            return new RuleViolation(
                subject,
                "came after a higher one",
                $"{first} got token {first.Revision} before {hold.Grant}"
            );
        }

        // The client held the lock until its TTL or its release, and at least until it sent its last call that
        // succeeded.
        long heldUntilUs = Math.Max(hold.SafeUntilUs(), hold.Calls.Last(call => call.IsDone).SentUs);
        return first.CompletedUs >= heldUntilUs
            ? null
            : new RuleViolation(
                subject,
                "overlapped another holder",
                $"it held the lock until {heldUntilUs / 1e6:0.000} s, but {first} got token {first.Revision}"
            );
    }

    /// <summary>
    /// The writes that were certainly applied: every acknowledged write, and every write whose value an acknowledged
    /// write overwrote.
    /// </summary>
    private static IEnumerable<(long Token, long Revision)> AppliedWrites(Lifetime hold)
    {
        foreach (CoordinationCall write in hold.Calls.Where(call => call is { Kind: CallKind.Write, IsDone: true }))
        {
            yield return (TokenOf(hold), write.Revision);
            if (write.Replaced is { } replaced)
            {
                yield return replaced;
            }
        }
    }

    private static long TokenOf(Lifetime hold) => hold.Grant.Revision;

    private static string SubjectOf(long token) => $"lock token {token}";
}
