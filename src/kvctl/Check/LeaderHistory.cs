using RaftStore.Contracts;

namespace RaftStore.Kvctl.Check;

/// <summary>One leader's term.</summary>
/// <param name="Term">The leader's Raft term.</param>
/// <param name="FromUs">When a response first named this leader, in microseconds since the run began.</param>
internal sealed record LeaderTerm(string Leader, long Term, long FromUs);

/// <summary>The history of leaders, from the headers of responses.</summary>
internal sealed class LeaderHistory
{
    private readonly Lock _gate = new();
    private readonly List<LeaderTerm> _all = [];
    private long _newestTerm = -1;

    /// <summary>The leaders so far, in the order of their terms.</summary>
    public IReadOnlyList<LeaderTerm> All
    {
        get
        {
            lock (_gate)
            {
                return [.. _all];
            }
        }
    }

    /// <summary>
    /// Records the leader and term from the headers of a response. The leader or the term is null if the response lacks
    /// that header.
    /// </summary>
    public void Learn(string? leader, string? term, long nowUs)
    {
        if (
            string.IsNullOrEmpty(leader)
            || !Digits.TryParse(term, out long number)
            || number <= Volatile.Read(ref _newestTerm)
        )
        {
            return;
        }

        lock (_gate)
        {
            if (number > _newestTerm)
            {
                _all.Add(new LeaderTerm(leader, number, nowUs));
                Volatile.Write(ref _newestTerm, number);
            }
        }
    }
}
