using RaftStore.Cluster.Diagnostics;
using RaftStore.Contracts;
using RaftStore.Kvctl.Terminal;

namespace RaftStore.Kvctl.Doctor;

/// <summary>A cluster's faults and the advice for it, as text or JSON.</summary>
internal sealed class DoctorReport(ClusterSurvey view)
{
    /// <summary>The width of the label (severity and check name) in the text output.</summary>
    private const int LabelWidth = 28;

    /// <summary>The errors, and then the warnings.</summary>
    public IReadOnlyList<Finding> Findings { get; } = Diagnosis.All(view);

    /// <summary>The findings as one line of JSON.</summary>
    public string ToJson()
    {
        string verdict = Findings is [var worst, ..] ? SeverityOf(worst) : "ok";
        return Json.Line(
            new(verdict, view.ClusterId, Resilience.Of(view), Findings.Select(ToOutput)),
            DoctorJson.Default.DoctorOutput
        );
    }

    /// <summary>The findings as text, with control characters escaped.</summary>
    /// <param name="width">The longest line, in characters.</param>
    public string ToText(int width)
    {
        StringBuilder text = new(
            $"{TerminalEscaper.Line(view.Headline)}\n{TerminalEscaper.Line(Resilience.Of(view).Summary)}\n\n"
        );
        foreach (FindingOutput finding in Findings.Select(ToOutput))
        {
            string body = $"{TerminalEscaper.Line(finding.Message)}\n→ {TerminalEscaper.Line(finding.Advice)}";
            text.Append($"{finding.Severity, -9}{TerminalEscaper.Line(finding.Check)}".PadRight(LabelWidth))
                .Append(TextFormat.Wrap(body, width - LabelWidth).Replace("\n", "\n" + new string(' ', LabelWidth)))
                .Append("\n\n");
        }

        int errors = Findings.Count(finding => finding.IsError);
        return $"{text}{TextFormat.Count(errors, "error")}, {TextFormat.Count(Findings.Count - errors, "warning")}\n";
    }

    private static string SeverityOf(Finding finding) => finding.IsError ? "error" : "warning";

    private static FindingOutput ToOutput(Finding finding)
    {
        string message = finding.Reporters is null ? finding.Message : $"{finding.Reporters}: {finding.Message}";
        return new FindingOutput(finding.Check, SeverityOf(finding), finding.Member, message, finding.Advice);
    }
}
