using Microsoft.Extensions.Configuration;

namespace RaftStore.Configuration;

/// <summary>The values of one revision. Immutable and thread-safe.</summary>
/// <remarks>
/// The framework's providers scan all paths to find a section's children, so reading a whole configuration takes
/// quadratic time. This class has an index instead.
/// </remarks>
/// <param name="values">The values by path, ignoring case. Nobody may change them afterwards.</param>
internal sealed class ConfigurationSnapshot(Dictionary<string, string?> values)
{
    /// <summary>
    /// The names of each section's children. A section is named by its path and a colon, and the root by the empty
    /// string.
    /// </summary>
    private readonly Lazy<ILookup<string, string>> _children = new(() =>
        values
            .Keys.SelectMany(StepsOf)
            .ToLookup(step => step.Section, step => step.Child, StringComparer.OrdinalIgnoreCase)
    );

    public Dictionary<string, string?> Values => values;

    /// <summary>In a trial, which has only one thread: the paths that were read, in order. Otherwise null.</summary>
    public List<string>? Reads { get; init; }

    public bool TryGet(string path, out string? value)
    {
        Reads?.Add(path);
        return values.TryGetValue(path, out value);
    }

    public static ConfigurationSnapshot Copy(IEnumerable<KeyValuePair<string, string?>> values) =>
        new(new(values, StringComparer.OrdinalIgnoreCase));

    public IEnumerable<string> GetChildKeys(IEnumerable<string> earlierKeys, string? parentPath) =>
        [
            .. _children
                .Value[parentPath is null ? "" : parentPath + ':']
                .Distinct(StringComparer.OrdinalIgnoreCase)
                .Concat(earlierKeys)
                .Order(ConfigurationKeyComparer.Instance),
        ];

    private static IEnumerable<(string Section, string Child)> StepsOf(string path)
    {
        int start = 0;
        foreach (string child in path.Split(':'))
        {
            yield return (path[..start], child);
            start += child.Length + 1;
        }
    }
}
