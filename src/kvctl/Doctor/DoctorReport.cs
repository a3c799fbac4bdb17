using RaftStore.Kvctl.Terminal;

namespace RaftStore.Kvctl.Doctor;

/// <summary>The findings of all checks, and their two output formats.</summary>
internal sealed class DoctorReport(ClusterDiagnostics cluster)
{
    /// <summary>The width of the label (severity and check name) in the text output.</summary>
    private const int LabelWidth = 28;

    private static readonly (string Name, Func<ClusterDiagnostics, IEnumerable<Finding>> Run)[] Checks =
    [
        ("members", ClusterChecks.Members),
        ("zones", ClusterChecks.Zones),
        ("agreement", ClusterChecks.Agreement),
        ("versions", ClusterChecks.Versions),
        ("sync", NodeChecks.Sync),
        ("clock", NodeChecks.Clock),
        ("limits", cluster => ClusterChecks.Quotas(cluster).Concat(NodeChecks.Limits(cluster))),
        ("memory", NodeChecks.Memory),
        ("certificates", NodeChecks.Certificates),
        ("backups", ClusterChecks.Backups),
    ];

    /// <summary>The members' failing health checks, and then the findings of doctor's own checks; each of those has at least one.</summary>
    public IReadOnlyList<Finding> Findings { get; } = Gather(cluster);

    /// <summary>The highest severity of any finding, ignoring skipped checks.</summary>
    public Severity Verdict => Findings.Max(finding => finding.Severity == Severity.Skipped ? Severity.Ok : finding.Severity);

    /// <summary>The findings as one line of JSON.</summary>
    public string ToJson() => Json.Line(
        new(NameOf(Verdict), cluster.View.ClusterId,
            Findings.Select(finding => new FindingOutput(finding.Check, NameOf(finding.Severity), finding.Member, finding.Message, finding.Advice))),
        DoctorJson.Default.DoctorOutput);

    /// <summary>The findings as text, with control characters escaped.</summary>
    /// <param name="width">The longest line, in characters.</param>
    public string ToText(int width)
    {
        StringBuilder text = new(TerminalEscaper.Line(cluster.View.Headline) + "\n\n");
        foreach (Finding finding in Findings)
        {
            string body = TerminalEscaper.Line(finding.Message) + (finding.Advice is null ? "" : "\n→ " + TerminalEscaper.Line(finding.Advice));
            text.Append($"{NameOf(finding.Severity),-9}{finding.Check}".PadRight(LabelWidth))
                .Append(TextFormat.Wrap(body, width - LabelWidth).Replace("\n", "\n" + new string(' ', LabelWidth))).Append('\n');
        }

        return $"{text}\n{Count(Severity.Error)}, {Count(Severity.Warning)}\n";

        string Count(Severity severity) => TextFormat.Count(Findings.Count(finding => finding.Severity == severity), NameOf(severity));
    }

    private static List<Finding> Gather(ClusterDiagnostics cluster)
    {
        Finding[] problems = [.. NodeChecks.Health(cluster)];
        List<Finding> findings = [.. problems.Where(problem => !Array.Exists(Checks, check => check.Name == problem.Check))];
        if (problems.Length == 0 && cluster.Nodes.Count > 0)
        {
            findings.Add(Finding.Ok($"All health checks pass on {UnitFormatter.Names(cluster.Nodes)}.") with { Check = "health" });
        }

        // A health check with the name of one of ours is shown in its place, so that no "ok" contradicts it.
        foreach ((string name, Func<ClusterDiagnostics, IEnumerable<Finding>> run) in Checks)
        {
            Finding[] found = [.. problems.Where(problem => problem.Check == name), .. run(cluster)];
            findings.AddRange(Shown(found).Select(finding => finding with { Check = name }));
        }

        return findings;
    }

    private static string NameOf(Severity severity) => severity.ToString().ToLowerInvariant();

    /// <summary>Returns a check's problems, worst first, or its summary if the check passed. A check without findings is reported as skipped.</summary>
    private static IEnumerable<Finding> Shown(Finding[] findings) => findings.Length == 0
        ? [Finding.Skipped("No member reported the data for this check.", "Start or upgrade the members, and run this again.")]
        : findings.Where(finding => finding.Severity != Severity.Ok).OrderByDescending(finding => finding.Severity).DefaultIfEmpty(findings[^1]);
}
