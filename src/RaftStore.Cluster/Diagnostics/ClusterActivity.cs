using RaftStore.Contracts;

namespace RaftStore.Cluster.Diagnostics;

/// <summary>Merges what the members have seen, for kvctl and the dashboard.</summary>
internal static class ClusterActivity
{
    private const int MaxRanked = 10;

    /// <summary>
    /// One timeline, oldest first, with a sentence for each event. Of equal events, the earliest has the best time.
    /// </summary>
    public static List<ClusterEvent> MergeEvents(IEnumerable<(string Observer, ClusterEventList Seen)> members)
    {
        List<ClusterEvent> merged = [];
        Dictionary<(string Topic, string Member), string> lastKinds = [];
        long term = 0;
        foreach (
            (string observer, ClusterEvent seen) in members
                .SelectMany(member => member.Seen.Events, (member, seen) => (member.Observer, seen))
                .OrderByDescending(pair => pair.seen.AgeMs)
        )
        {
            if (seen.Kind == "leader-elected")
            {
                term = Math.Max(term, seen.Term);
            }

            // All members see an election or a change of the members. Every other event has one observer.
            string? topic = seen.Kind switch
            {
                "leader-elected" => $"term {seen.Term}",
                "member-promoted" or "member-demoted" => "vote",
                "member-added" or "member-removed" => seen.Kind,
                _ => null,
            };
            bool isKnown = topic is not null && lastKinds.GetValueOrDefault((topic, seen.MemberId)) == seen.Kind;

            // After an election, it is no news that a slow member has lost the old leader.
            if (!isKnown && !(seen.Kind == "leader-lost" && seen.Term < term))
            {
                lastKinds[(topic ?? "", seen.MemberId)] = seen.Kind;
                merged.Add(seen with { Text = Describe(seen, observer) });
            }
        }

        return merged;
    }

    /// <summary>The hottest keys and the busiest clients of all members, as accesses in a minute.</summary>
    public static TrafficReport MergeTraffic(IEnumerable<TrafficReport> members)
    {
        const long MinuteMs = 60_000;
        TrafficReport[] reports = [.. members.Where(report => report.DurationMs > 0)];
        IEnumerable<HotKey> keys = Rank(report => report.Keys, key => (Convert.ToHexString(key.Key), key.IsPrefix));
        IEnumerable<BusyClient> clients = Rank(report => report.Clients, client => (client.Name, client.Address));
        return new TrafficReport(reports.Length > 0 ? MinuteMs : 0, [.. keys], [.. clients])
        {
            Hidden = reports.Sum(report => report.Hidden * MinuteMs / report.DurationMs),
        };

        IEnumerable<T> Rank<T>(Func<TrafficReport, IEnumerable<T>> select, Func<T, object> identify)
            where T : Accesses =>
            reports
                .SelectMany(select, (report, item) => (item, report.DurationMs))
                .GroupBy(one => identify(one.item))
                .Select(same =>
                    same.First().item with
                    {
                        Reads = same.Sum(one => one.item.Reads * MinuteMs / one.DurationMs),
                        Writes = same.Sum(one => one.item.Writes * MinuteMs / one.DurationMs),
                    }
                )
                .OrderByDescending(item => item.Reads + item.Writes)
                .Take(MaxRanked);
    }

    private static string Describe(ClusterEvent seen, string observer) =>
        seen.Kind switch
        {
            "started" => $"{seen.Member} started",
            "leader-elected" => $"{seen.Member} was elected in term {seen.Term}",
            "leader-lost" when observer == seen.Member => $"{observer} had no leader",
            "leader-lost" => $"{observer} lost its leader {seen.Member}",
            "leader-regained" => $"{observer} reached its leader {seen.Member} again",
            "stepped-down" => $"{seen.Member} stepped down: {seen.Reason}",
            "entries-discarded" => $"{seen.Member} discarded {seen.Reason}",
            "member-unreachable" => $"{seen.Member} stopped responding to the leader {observer}",
            "member-reachable" => $"{seen.Member} responds to the leader {observer} again",
            "member-added" => $"{seen.Member} joined",
            "member-promoted" => $"{seen.Member} became a voter",
            "member-demoted" => $"{seen.Member} lost its vote, and is now a spare",
            "member-removed" => $"{seen.Member} was removed",
            _ => $"{seen.Member}: {seen.Kind}",
        };
}
