using RaftStore.Etcd;
using RaftStore.Kvctl.Terminal;

namespace RaftStore.Kvctl.Mirroring;

/// <summary>A mirror's state and lag at one time, as text, JSON or Prometheus metrics.</summary>
/// <param name="NowMs">The time of the status, in Unix milliseconds.</param>
internal sealed record MirrorStatus(byte[] Prefix, MirrorCheckpoint Checkpoint, long NowMs)
{
    /// <summary>The source's revision counts as unknown if it has not been read for this long. The mirror reads the source's revision every second.</summary>
    private const long MaxProbeAgeMs = 5000;

    public string State => Checkpoint switch
    {
        { ModRevision: 0 } => "starting",
        _ when HasDiverged => "diverged",
        _ => Checkpoint.State.ToString().ToLowerInvariant(),
    };

    /// <summary>True if somebody else has changed the copy, and the operator has not chosen a side yet.</summary>
    public bool HasDiverged => Checkpoint is { ForeignWrite: not null, IsPromoted: false };

    /// <summary>True if the destination is an exact copy of the source's prefix at a single revision.</summary>
    public bool IsConsistent => Checkpoint is { State: MirrorState.Following, ForeignWrite: null };

    /// <summary>The number of source revisions not mirrored yet, including revisions that change other prefixes; null if unknown.</summary>
    public long? LagRevisions => HasLag && NowMs - Checkpoint.ProbedAtMs <= MaxProbeAgeMs ? Math.Max(0, Checkpoint.SourceRevision - Checkpoint.Revision) : null;

    /// <summary>The mirror's lag in seconds. With a lag of N seconds, every write that is older than N seconds has been mirrored. The lag grows while the
    /// source is unreachable or the mirror is down, because the source may still accept writes. Null if nothing is being mirrored.</summary>
    public double? LagSeconds => HasLag ? Math.Max(0, NowMs - Checkpoint.SyncedAtMs) / 1000.0 : null;

    private bool HasLag => Checkpoint.State is MirrorState.Copying or MirrorState.Following;

    /// <summary>Checks that the source is the cluster named in the checkpoint, and that its revision has not gone back.</summary>
    /// <param name="source">The response header of a linearizable read from the source. The source must be read after the mirror has reached the checkpoint's
    /// revision.</param>
    /// <exception cref="MirrorException">The source is a different cluster, or has lost writes.</exception>
    public static void CheckSource(MirrorCheckpoint checkpoint, ResponseHeader source)
    {
        if (checkpoint.Source is { } id && id != $"{source.ClusterId:x16}")
        {
            throw new MirrorException($"the destination mirrors cluster {id}, but the source is cluster {source.ClusterId:x16}. Check --from. "
                + $"If the source was restored or replaced, the destination may have newer data. {PrefixMirror.ChooseASide}");
        }

        if (source.Revision < checkpoint.Revision)
        {
            throw new MirrorException(
                $"the source has gone back from revision {checkpoint.Revision} to {source.Revision}, so it has lost writes. {PrefixMirror.ChooseASide}");
        }
    }

    /// <summary>Formats the status as one line of text, without a line break.</summary>
    public string ToText()
    {
        string lag = LagRevisions is { } revisions
            ? $"lag {TextFormat.Count(revisions, "revision")}, {LagSeconds:0.0} s"
            : $"lag {LagSeconds:0.0} s; the source's revision is unknown, because the source is unreachable or the mirror is not working";
        return State switch
        {
            "following" => $"following: consistent at the source's revision {Checkpoint.Revision}; {lag}",
            "copying" => $"copying: incomplete{(Checkpoint.KeysLeft is { } left ? $", {TextFormat.Count(left, "key")} left" : "")}; {lag}",
            "diverged" => $"diverged: {Checkpoint.ForeignWrite}",
            "promoting" => "promoting: no mirror can write any more. If kvctl mirror promote was interrupted, run it again",
            "promoted" => $"promoted at the source's revision {Checkpoint.Revision}",
            "reset" => "reset: the next mirror replaces the keys",
            _ => State,
        };
    }

    /// <summary>Formats the status as a JSON object on one line, without a line break.</summary>
    public string ToJson() => Json.Serialize(ToOutput(), MirrorJson.Default.MirrorStatusOutput);

    public MirrorStatusOutput ToOutput() => new(
        Encoding.UTF8.GetString(Prefix), State, IsConsistent, Checkpoint.Source, Checkpoint.Revision, LagRevisions, LagSeconds, Checkpoint.KeysLeft,
        Checkpoint.ForeignWrite);

    /// <summary>Prometheus' text format. Unknown values are left out.</summary>
    public string ToMetrics()
    {
        string label = new StringBuilder(Encoding.UTF8.GetString(Prefix)).Replace("\\", @"\\").Replace("\"", "\\\"").Replace("\n", @"\n").ToString();
        (string Name, string Help, double? Value)[] gauges =
        [
            ("consistent", "1 if the destination equals the source at one revision.", IsConsistent ? 1 : 0),
            ("lag_seconds", "The destination has every write that is older than this.", LagSeconds),
            ("lag_revisions", "The source's revisions that are not mirrored yet. Absent while the source is unreachable.", LagRevisions),
            ("revision", "The source's revision that the destination reflects.", Checkpoint.Revision),
            ("keys_left", "The keys that are not copied yet.", Checkpoint.KeysLeft ?? 0),
        ];
        return string.Concat(
            from gauge in gauges
            where gauge.Value is not null
            let name = "kvctl_mirror_" + gauge.Name
            select $"# HELP {name} {gauge.Help}\n# TYPE {name} gauge\n{name}{{prefix=\"{label}\"}} {gauge.Value}\n");
    }
}
