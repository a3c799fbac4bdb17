using RaftStore.Kvctl.Terminal;
using RaftStore.Verification;
using RaftStore.Verification.Operations;
using RaftStore.Verification.Pages;

namespace RaftStore.Kvctl.Check;

/// <summary>Reports the result of a run as a page, as text, or as JSON.</summary>
internal static class CheckReport
{
    /// <summary>The most rows in the table of leaders and in the table of faults.</summary>
    private const int MaxTableRows = 200;

    private const string Definition =
        "Linearizable means: the cluster behaved like a single machine that handles one request at a time. Every read saw all "
        + "writes that had ended before it began.";

    /// <summary>The HTML page: one file, without scripts or external resources.</summary>
    public static string ToPage(CheckSummary summary)
    {
        StringBuilder body = new();
        string css = VerdictClasses(summary);
        string nodes = summary.Nodes.Count == 1 ? "node" : "nodes";
        body.Append($"<section class=\"{css}\"><h1>Game day: <span>{Html.Escape(Headline(summary))}</span></h1>\n");
        body.Append(
            $"<p class=\"soft\">{summary.StartedUtc:yyyy-MM-dd HH:mm:ss} UTC, {summary.Nodes.Count} {nodes}, "
                + $"{summary.Options.Clients} clients, {summary.DurationUs / 1e6:0.0} s</p>\n<div class=\"facts\">"
        );
        foreach ((string value, string label) in Facts(summary))
        {
            body.Append($"<div><b>{Html.Escape(value)}</b><span>{Html.Escape(label)}</span></div>");
        }

        body.Append("</div>\n");
        IEnumerable<string> sentences = RuleViolations(summary)
            .Append(Definition)
            .Append(ExplainFailures(summary))
            .Concat(Problems(summary))
            .OfType<string>();
        foreach (string sentence in sentences)
        {
            body.Append($"<p class=\"why\">{Html.Escape(sentence)}</p>");
        }

        body.Append("</section>\n")
            .Append(HistoryPage.Sections(summary.Result, summary.History, CheckRun.UnitsPerSecond));
        body.Append("<section><h2>Over time</h2><div class=\"scroll\">").Append(CheckCharts.Svg(summary));
        body.Append(
            "</div><div class=\"legend\"><span><i style=\"background:var(--ok)\"></i>succeeded</span><span><i "
                + "style=\"background:var(--dropped)\"></i>refused: nothing was changed</span><span><i style=\"background:var(--unknown)\"></i>no response: a "
                + "write may have happened or not</span><span><i class=\"hatch\"></i>a fault was in place</span></div></section>\n"
        );
        AppendOutcomes(body, summary);
        AppendLeaders(body, summary);
        AppendFaults(body, summary);
        AppendStates(body, summary);
        AppendHowItWasRun(body, summary);
        return HistoryPage.Frame($"RaftStore check: {Headline(summary)}", body.ToString());
    }

    /// <summary>The result as text.</summary>
    public static string ToText(CheckSummary summary)
    {
        StringBuilder text = new();
        text.Append($"{Headline(summary)}\n");
        if (summary.Leaders.Count > 0)
        {
            text.Append(
                $"  leaders: {string.Join(", ", summary.Leaders.Select(led => TerminalEscaper.Line(led.Leader)))}\n"
            );
        }

        foreach ((string value, string label) in Facts(summary))
        {
            text.Append($"  {label}: {value}\n");
        }

        foreach (string problem in Problems(summary).Concat(RuleViolations(summary)))
        {
            text.Append($"  {TerminalEscaper.Line(problem)}\n");
        }

        foreach (Violation violation in summary.Result.Violations)
        {
            text.Append('\n').Append(string.Join('\n', violation.Sentences.Select(TerminalEscaper.Line))).Append('\n');
        }

        return text.Append($"Report: {summary.Options.ReportPath}\n").ToString();
    }

    /// <summary>The result as one line of JSON.</summary>
    public static string ToJson(CheckSummary summary) =>
        Json.Serialize(
            new(
                summary.Verdict,
                Operations: summary.History.Count,
                Answered: summary.CountOf(OperationOutcome.Ok),
                NotApplied: summary.CountOf(OperationOutcome.NotApplied),
                Unknown: summary.CountOf(OperationOutcome.Unknown),
                summary.Result.Keys,
                DrivenMs: summary.DurationUs / 1000,
                LongestWithoutWriteMs: (summary.LongestGap.ToUs - summary.LongestGap.FromUs) / 1000,
                CheckMs: (long)summary.Result.Elapsed.TotalMilliseconds,
                Faults: summary.Faults.Count,
                Leaders: summary.Leaders.Select(led => new LeaderOutput(led.Leader, led.Term, led.FromUs / 1000)),
                summary.Options.Seed,
                StateHash: Json.Element(json =>
                {
                    json.WriteNumber("index", summary.States.Index);
                    foreach ((string node, string hash) in summary.States.Hashes)
                    {
                        json.WriteString(node, hash);
                    }
                }),
                Coordination: summary.Coordination.Counts.ToDictionary(count => count.Name, count => count.Count),
                Violations: summary
                    .Coordination.RuleViolations.Select(violation => new ViolationOutput(
                        violation.Subject,
                        violation.Title,
                        violation.Text
                    ))
                    .Concat(
                        summary.Result.Violations.Select(violation => new ViolationOutput(
                            violation.Key,
                            violation.Title,
                            violation.Text
                        ))
                    ),
                Troubles: Problems(summary),
                summary.Options.ReportPath
            ),
            CheckJson.Default.CheckOutput
        );

    /// <summary>The verdict, and a note if the faults did not go as planned.</summary>
    private static string Headline(CheckSummary summary) =>
        VerdictText(summary)
        + summary switch
        {
            { LacksFaults: true } => "; but none of the requested faults happened",
            { HasFailedFaults: true } => "; but some faults could not be started or ended. Has a node died by itself?",
            _ => string.Empty,
        };

    private static string VerdictText(CheckSummary summary) =>
        summary.Verdict switch
        {
            "linearizable" => summary.Skipped.Count == 0
                ? "linearizable, and all nodes have the same state"
                : "linearizable, and all voters have the same state",
            "not-linearizable" => "not linearizable",
            "coordination-wrong" => "a lease, a session, a lock or a quota broke a rule",
            "undecided" => "undecided: the search took too long",
            "watch-wrong" => "linearizable, but a watch missed a write or showed a wrong one",
            "states-differ" => "the nodes have different states",
            "states-unknown" => "linearizable, but the nodes could not be compared",
            _ => throw new ArgumentOutOfRangeException(nameof(summary), summary.Verdict, null),
        };

    /// <summary>The key figures that follow the headline, on the page and in the text.</summary>
    private static IEnumerable<(string Value, string Label)> Facts(CheckSummary summary)
    {
        int succeeded = summary.CountOf(OperationOutcome.Ok);
        double seconds = Math.Max(0.001, summary.DurationUs / 1e6);
        yield return (Number(summary.History.Count), "operations");
        yield return (Number(summary.WatchedChanges), "changes seen by a watch");
        yield return (Number((long)(succeeded / seconds)), "successes per second");
        yield return ($"{100.0 * succeeded / Math.Max(1, summary.History.Count):0.00} %", "succeeded");
        yield return (
            Number(
                summary.History.Count(operation => operation.IsWrite && operation.Outcome == OperationOutcome.Unknown)
            ),
            "writes with an unknown outcome"
        );
        yield return (Number(summary.Faults.Count), "faults");
        if (summary.Leaders.Count > 0)
        {
            yield return (Number(summary.Leaders.Count - 1), "elections");
        }

        yield return (
            $"{Number((summary.LongestGap.ToUs - summary.LongestGap.FromUs) / 1000)} ms",
            "longest without a write"
        );
        yield return (
            summary.States.AreEqual switch
            {
                true => "equal",
                false => "different",
                null => "not compared",
            },
            "state hashes"
        );
        yield return ($"{summary.Result.Elapsed.TotalSeconds:0.0} s", "to check the history");
        foreach ((_, string label, int count) in summary.Coordination.Counts)
        {
            yield return (Number(count), label);
        }
    }

    private static IEnumerable<string> RuleViolations(CheckSummary summary) =>
        summary.Coordination.RuleViolations.Select(violation => violation.Text);

    private static string? ExplainFailures(CheckSummary summary) =>
        summary.CountOf(OperationOutcome.Ok) == summary.History.Count
            ? null
            : "Not every request succeeded: a node that is down, partitioned or without a leader refuses requests or lets them time out. "
                + "A cluster may be unavailable for a moment, but never wrong.";

    private static IEnumerable<string> Problems(CheckSummary summary)
    {
        if (summary.Result.KeysGivenUp.Count > 0)
        {
            yield return $"The search took too long for {string.Join(", ", summary.Result.KeysGivenUp.Take(10))}, so the result is unknown there.";
        }

        if (summary.States.Problem is { } problem)
        {
            yield return $"The states could not be compared: {problem}.";
        }

        if (summary.Coordination.Unchecked.Count > 0)
        {
            yield return $"Not checked, because no client could use them: {string.Join(", ", summary.Coordination.Unchecked)}.";
        }

        if (summary.LacksFaults)
        {
            yield return $"None of the requested faults happened: "
                + $"{string.Join(", ", summary.Options.Faults.Distinct().Select(fault => fault.ToString().ToLowerInvariant()))}.";
        }

        foreach (SkippedMember member in summary.Skipped)
        {
            yield return $"{member.Message}.";
        }

        foreach (string one in summary.Problems)
        {
            yield return one;
        }
    }

    /// <summary>The CSS classes that color the verdict.</summary>
    private static string VerdictClasses(CheckSummary summary)
    {
        if (summary.IsSuccess)
        {
            return "verdict";
        }

        return summary.Verdict is "undecided" or "states-unknown" ? "verdict open" : "verdict bad";
    }

    private static void AppendOutcomes(StringBuilder body, CheckSummary summary)
    {
        body.Append(
            "<section><h2>Operations</h2><div class=\"scroll\"><table><tr><th>what</th><th class=\"n\">succeeded</th><th class=\"n\">of these, "
                + "condition not met</th><th class=\"n\">refused</th><th class=\"n\">no response</th><th class=\"n\">median</th><th class=\"n\">99 % are "
                + "faster</th></tr>"
        );
        foreach (
            IGrouping<string, Operation> group in summary
                .History.GroupBy(NameOf)
                .OrderBy(group => group.Key, StringComparer.Ordinal)
        )
        {
            long[] latencies =
            [
                .. group
                    .Where(operation => operation.Outcome == OperationOutcome.Ok)
                    .Select(operation => operation.CompletedAt - operation.InvokedAt)
                    .Order(),
            ];
            string Percentile(double share) =>
                latencies.Length == 0
                    ? ""
                    : $"{latencies[(int)Math.Min(latencies.Length - 1, latencies.Length * share)] / 1000.0:0.0} ms";
            int conditionNotMet = group.Count(operation =>
                operation.Outcome == OperationOutcome.Ok && operation.IsWrite && !operation.Changed
            );
            body.Append(
                $"<tr><td>{group.Key}</td><td class=\"n\">{Number(latencies.Length)}</td><td "
                    + $"class=\"n\">{(conditionNotMet > 0 ? Number(conditionNotMet) : "")}</td><td "
                    + $"class=\"n\">{Number(group.Count(operation => operation.Outcome == OperationOutcome.NotApplied))}</td><td "
                    + $"class=\"n\">{Number(group.Count(operation => operation.Outcome == OperationOutcome.Unknown))}</td><td "
                    + $"class=\"n\">{Percentile(0.5)}</td><td "
                    + $"class=\"n\">{Percentile(0.99)}</td></tr>"
            );
        }

        body.Append("</table></div></section>\n");
    }

    private static string NameOf(Operation operation) =>
        (operation.Kind, operation.Condition.IsNone, operation.AtRevision >= 0) switch
        {
            (OperationKind.Get, _, true) => "get at a past revision",
            (OperationKind.Get, _, _) => "get",
            (OperationKind.Range, _, true) => "list at a past revision",
            (OperationKind.Range, _, _) => "list",
            (OperationKind.Put, true, _) => "put",
            (OperationKind.Put, _, _) => "put with a condition",
            (OperationKind.Delete, true, _) => "delete",
            (OperationKind.Delete, _, _) => "delete with a condition",
            _ => throw new ArgumentOutOfRangeException(nameof(operation), operation.Kind, null),
        };

    private static void AppendLeaders(StringBuilder body, CheckSummary summary)
    {
        if (summary.Leaders.Count == 0)
        {
            return;
        }

        body.Append(
            "<section><h2>Leaders</h2><div class=\"scroll\"><table><tr><th>leader</th><th class=\"n\">term</th><th class=\"n\">since</th></tr>"
        );
        foreach (LeaderTerm led in summary.Leaders.Take(MaxTableRows))
        {
            body.Append(
                $"<tr><td>{Html.Escape(led.Leader)}</td><td class=\"n\">{led.Term}</td><td class=\"n\">{led.FromUs / 1e6:0.0} s</td></tr>"
            );
        }

        body.Append("</table></div></section>\n");
    }

    private static void AppendFaults(StringBuilder body, CheckSummary summary)
    {
        if (summary.Faults.Count == 0)
        {
            return;
        }

        body.Append(
            "<section><h2>Faults</h2><div class=\"scroll\"><table><tr><th>fault</th><th>nodes</th><th "
                + "class=\"n\">from</th><th class=\"n\">to</th></tr>"
        );
        foreach (FaultInterval fault in summary.Faults.Take(MaxTableRows))
        {
            body.Append(
                $"<tr><td>{fault.Kind.ToString().ToLowerInvariant()}</td><td>{Html.Escape(fault.What)}</td><td class=\"n\">{fault.FromUs / 1e6:0.0} "
                    + $"s</td><td class=\"n\">{fault.ToUs / 1e6:0.0} s</td></tr>"
            );
        }

        body.Append("</table></div>");
        body.Append(
                summary.Faults.Count > MaxTableRows
                    ? $"<p class=\"soft\">And {summary.Faults.Count - MaxTableRows} more.</p>"
                    : string.Empty
            )
            .Append("</section>\n");
    }

    private static void AppendStates(StringBuilder body, CheckSummary summary)
    {
        if (summary.States.Hashes.Count == 0)
        {
            return;
        }

        body.Append($"<section><h2>State hashes at index {summary.States.Index}</h2><div class=\"scroll\"><table>");
        foreach ((string node, string hash) in summary.States.Hashes)
        {
            body.Append($"<tr><td>{Html.Escape(node)}</td><td><code>{Html.Escape(hash)}</code></td></tr>");
        }

        body.Append("</table></div></section>\n");
    }

    private static void AppendHowItWasRun(StringBuilder body, CheckSummary summary)
    {
        CheckRunOptions options = summary.Options;
        body.Append($"<section><h2>How it was run</h2><pre>{Html.Escape(options.CommandLine)}</pre>");
        body.Append(
            $"<p>Seed {options.Seed}, {options.Keys} keys written repeatedly, all under <code>{Html.Escape(options.Prefix)}</code>; clients gave up after "
                + $"{options.RequestTimeout.TotalMilliseconds:0} ms. Server version {Html.Escape(summary.Version ?? "unknown")}. "
                + $"{Environment.ProcessorCount} processors.</p><p>"
        );
        body.Append(
            string.Join(
                "<br>",
                summary.Nodes.Select(node =>
                    $"{Html.Escape(node.Name)} <code>{Html.Escape(node.Endpoint.ToString())}</code>"
                )
            )
        );
        body.Append(
            $"</p><p class=\"soft\">{summary.Result.Keys} keys, {summary.Result.Steps} steps of the search. {summary.Result.Pruned} writes with an unknown "
                + $"outcome were left out because nothing depends on them. A seed repeats the random choices but not their timing, so it does not repeat a "
                + $"run.</p></section>\n"
        );
    }

    private static string Number(long value) => value.ToString("#,0");
}
