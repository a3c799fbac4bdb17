using RaftStore.Kvctl.Admin;
using RaftStore.Kvctl.Terminal;

namespace RaftStore.Kvctl.Doctor;

/// <summary>Formats the quantities in findings.</summary>
internal static class UnitFormatter
{
    public static string Size(long bytes) => TopCommand.Size(bytes).Trim();

    /// <summary>Formats a time span in a single unit, such as <c>2.5 ms</c> or <c>3 days</c>. The sign is dropped.</summary>
    public static string Time(TimeSpan span) => span.Duration() switch
    {
        { TotalSeconds: < 1 } length => $"{length.TotalMilliseconds:0.#} ms",
        { TotalMinutes: < 2 } length => $"{length.TotalSeconds:0.#} s",
        { TotalHours: < 2 } length => TextFormat.Count((long)length.TotalMinutes, "minute"),
        { TotalDays: < 2 } length => TextFormat.Count((long)length.TotalHours, "hour"),
        var length => TextFormat.Count(length.Days, "day"),
    };

    public static string Names(IEnumerable<NodeDiagnostics> nodes) => string.Join(", ", nodes.Select(node => node.Name));
}
