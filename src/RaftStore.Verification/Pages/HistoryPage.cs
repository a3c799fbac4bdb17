using System.Globalization;
using System.Text;
using RaftStore.Verification.Operations;

namespace RaftStore.Verification.Pages;

/// <summary>Shows the result of a check as a page: one file, no scripts, no external resources.</summary>
public static class HistoryPage
{
    /// <summary>Maximum number of operations of a violation that are described individually.</summary>
    private const int MaxDescribed = Search.SearchDeadEnd.MaxOrder;

    /// <summary>
    /// Returns a section for each violation: the drawing, the operations in sentences, and why no order explains them.
    /// The returned HTML needs the style sheet in <see cref="PageStyle"/>.
    /// </summary>
    /// <param name="unitsPerSecond">
    /// Units of the history's clock per second; 0 if the clock does not measure time.
    /// </param>
    public static string Sections(CheckResult result, IReadOnlyList<Operation> history, long unitsPerSecond)
    {
        ArgumentNullException.ThrowIfNull(result);
        StringBuilder html = new();
        foreach (Violation violation in result.Violations)
        {
            html.Append(CultureInfo.InvariantCulture, $"<section><h2>{Html.Escape(violation.Title)}</h2>\n");
            html.Append(
                violation.IsShortest
                    ? "<p class=\"soft\">The violation needs every one of the marked operations.</p>\n"
                    : "<p class=\"soft\">There was no time to shorten this fully: some of the marked operations may not matter.</p>\n"
            );
            html.Append("<div class=\"scroll\">")
                .Append(HistoryDiagram.Svg(violation, history, unitsPerSecond))
                .Append("</div>\n")
                .Append(Legend);

            // The first sentences describe one operation each, and the others explain the violation.
            int told = Math.Min(violation.Piece.Count, MaxDescribed);
            html.Append("<ol class=\"told\">");
            foreach (string sentence in violation.Sentences.Take(told))
            {
                html.Append(CultureInfo.InvariantCulture, $"<li>{Html.Escape(sentence)}</li>");
            }

            html.Append("</ol>\n");
            foreach (string sentence in violation.Sentences.Skip(told))
            {
                html.Append(CultureInfo.InvariantCulture, $"<p class=\"why\">{Html.Escape(sentence)}</p>");
            }

            html.Append("</section>\n");
        }

        return html.ToString();
    }

    /// <summary>Returns a whole page.</summary>
    /// <param name="title">The page's title.</param>
    /// <param name="unitsPerSecond">
    /// Units of the history's clock per second; 0 if the clock does not measure time.
    /// </param>
    public static string Write(string title, CheckResult result, IReadOnlyList<Operation> history, long unitsPerSecond)
    {
        ArgumentNullException.ThrowIfNull(result);
        (string css, string words) = result.Verdict switch
        {
            Verdict.Linearizable => (string.Empty, "linearizable"),
            Verdict.NotLinearizable => (" bad", "not linearizable"),
            Verdict.GaveUp => (" open", "not decided"),
            _ => throw new ArgumentOutOfRangeException(nameof(result), result.Verdict, null),
        };
        string givenUp =
            result.KeysGivenUp.Count == 0
                ? string.Empty
                : $"<p>Gave up on {Html.Escape(string.Join(", ", result.KeysGivenUp.Take(10)))}.</p>";
        string body = string.Create(
            CultureInfo.InvariantCulture,
            $"""
            <section class="verdict{css}"><h1>{Html.Escape(title)}: <span>{words}</span></h1>
            <p class="soft">{result.Operations} operations on {result.Keys} keys,
            {result.Steps} steps in {result.Elapsed.TotalSeconds:0.0} s</p>{givenUp}</section>
            {Sections(result, history, unitsPerSecond)}
            """
        );
        return Frame(title, body);
    }

    /// <summary>Builds a complete HTML page from a title and a body.</summary>
    public static string Frame(string title, string body) =>
        $"""
            <!DOCTYPE html>
            <html lang="en"><head><meta charset="utf-8"><meta name="viewport" content="width=device-width, initial-scale=1">
            <meta http-equiv="Content-Security-Policy" content="default-src 'none'; style-src 'unsafe-inline'"><title>{Html.Escape(
                title
            )}</title>
            <style>
            {PageStyle.Css}
            </style></head><body><main>
            {body}
            </main></body></html>

            """;

    private const string Legend = """
        <div class="legend"><span><i style="background:var(--ok)"></i>succeeded</span>
        <span><i style="background:var(--refused)"></i>refused by its condition, or nothing to delete</span>
        <span><i style="background:var(--unknown)"></i>outcome unknown</span>
        <span><i style="border:2px solid var(--bad)"></i>no order explains these; the rest happened around them</span></div>
        """;
}
