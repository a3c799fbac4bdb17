using static System.FormattableString;

namespace RaftStore.Verification.Coordination;

/// <summary>Checks that a lock's tokens only increase, that its holders never overlap, and that no fenced write is applied after a later grant. Each
/// acquisition of the lock is also checked as a lease.</summary>
/// <remarks>Grants with an unknown outcome are left out. Omitting a grant is safe, because the rules hold for any two lock holders, even if another client held
/// the lock in between.</remarks>
public static class LockModel
{
    /// <summary>The broken rules; empty if there are none.</summary>
    /// <param name="holds">All acknowledged acquisitions of one lock, in any order.</param>
    public static IEnumerable<RuleViolation> Check(IEnumerable<Lifetime> holds)
    {
        Lifetime[] byToken = [.. holds.OrderByDescending(TokenOf)];
        ILookup<long, long> revisions = byToken.SelectMany(AppliedWrites).ToLookup(write => write.Token, write => write.Revision);

        // Among the grants with a higher fencing token than the current holder's, Next is the one with the lowest token, and First is the one that was
        // acknowledged earliest.
        (CoordinationCall Next, CoordinationCall First)? later = null;
        foreach (Lifetime hold in byToken)
        {
            RuleViolation? violation = later is var (next, first) ? Compare(hold, revisions[TokenOf(hold)].DefaultIfEmpty().Max(), next, first) : null;
            if ((violation ?? LeaseModel.Check(hold, SubjectOf(hold))) is { } found)
            {
                yield return found;
            }

            later = (hold.Grant, later?.First.CompletedUs < hold.Grant.CompletedUs ? later.Value.First : hold.Grant);
        }
    }

    private static RuleViolation? Compare(Lifetime hold, long lastWriteRevision, CoordinationCall next, CoordinationCall first)
    {
        string subject = SubjectOf(hold);
        if (next.Revision == TokenOf(hold))
        {
            return new RuleViolation(subject, "was granted twice", $"by {hold.Grant} and by {next}");
        }

        if (first.CompletedUs < hold.Grant.SentUs)
        {
            return new RuleViolation(subject, "came after a higher one", Invariant($"{first} got token {first.Revision} before {hold.Grant}"));
        }

        // A fencing token is the revision at which the lock was granted, so writes and grants can be ordered without a clock.
        if (lastWriteRevision >= next.Revision)
        {
            return new RuleViolation(subject, "wrote after a later grant",
                Invariant($"it wrote revision {lastWriteRevision}, but {next} got token {next.Revision}"));
        }

        long heldUntilUs = Math.Max(hold.SafeUntilUs(), hold.Calls.Last(call => call.IsDone).SentUs);
        return first.CompletedUs >= heldUntilUs ? null : new RuleViolation(
            subject, "overlapped another holder", Invariant($"it held the lock until {heldUntilUs / 1e6:0.000} s, but {first} got token {first.Revision}"));
    }

    /// <summary>The writes that were certainly applied: every acknowledged write, and every write whose value an acknowledged write overwrote.</summary>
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

    private static string SubjectOf(Lifetime hold) => Invariant($"lock token {TokenOf(hold)}");
}
