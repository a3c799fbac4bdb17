using RaftStore.Cluster.Settings;

namespace RaftStore.Kvctl.Terminal;

/// <summary>Word wrapping and plurals.</summary>
internal static class TextFormat
{
    /// <summary>Formats a count with its noun, as in "1 key" or "2 keys".</summary>
    public static string Count(long count, string noun) => $"{count} {noun}{(count == 1 ? "" : "s")}";

    /// <summary>A number of bytes in the largest unit that fits, such as <c>1.5 MiB</c>.</summary>
    public static string Size(long bytes)
    {
        string[] units = ["B", "KiB", "MiB", "GiB", "TiB"];
        int unit = 0;
        double number = bytes;
        for (; number >= 1024 && unit < units.Length - 1; unit++)
        {
            number /= 1024;
        }

        int decimals = number < 10 && unit > 0 ? 1 : 0;
        return $"{Math.Round(number, decimals)} {units[unit]}";
    }

    /// <summary>Breaks lines so that they fit a width. A word that is longer than the width stays whole.</summary>
    public static string Wrap(string text, int width) => HelpWriter.Wrap(text, width);
}
