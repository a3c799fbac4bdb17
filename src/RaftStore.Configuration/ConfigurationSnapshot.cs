using Microsoft.Extensions.Configuration;
using Sections = System.Collections.Generic.Dictionary<string, System.Collections.Generic.Dictionary<string, int>>;

namespace RaftStore.Configuration;

/// <summary>The values of one revision. Immutable and thread-safe.</summary>
/// <remarks>
/// The framework's providers scan all paths to find a section's children, so reading a whole configuration takes
/// quadratic time. This class has an index instead, which it shares with the next revision as far as it can.
/// </remarks>
internal sealed class ConfigurationSnapshot
{
    private static readonly StringComparer IgnoreCase = StringComparer.OrdinalIgnoreCase;

    /// <summary>
    /// Each spelling of each section's children, with the number of paths that have it. A section is named by its path
    /// and a colon, and the root by the empty string.
    /// </summary>
    private readonly Lazy<Sections> _sections;

    /// <param name="sections">Null to build the index when it is first needed.</param>
    private ConfigurationSnapshot(Dictionary<string, string?> values, Lazy<Sections>? sections)
    {
        Values = values;
        _sections = sections ?? new(() => Update([], values.Keys.Select(path => (path, 1))));
    }

    /// <summary>The values by path, ignoring case. Nobody may change them.</summary>
    public Dictionary<string, string?> Values { get; }

    /// <summary>In a trial, which has only one thread: the paths that were read, in order. Otherwise null.</summary>
    public List<string>? Reads { get; private init; }

    public static ConfigurationSnapshot Copy(IEnumerable<KeyValuePair<string, string?>> values) =>
        new(new(values, IgnoreCase), sections: null);

    /// <summary>The same values, with <see cref="Reads"/>.</summary>
    public ConfigurationSnapshot ForTrial() => new(Values, _sections) { Reads = [] };

    /// <summary>A copy in which some paths have changed.</summary>
    /// <param name="find">Gives a path's new spelling and value, or null if it is gone.</param>
    public ConfigurationSnapshot With(IEnumerable<string> paths, Func<string, KeyValuePair<string, string?>?> find)
    {
        Dictionary<string, string?> values = new(Values, IgnoreCase);
        Dictionary<string, string?>.AlternateLookup<ReadOnlySpan<char>> spellings = values.GetAlternateLookup<
            ReadOnlySpan<char>
        >();
        List<(string Path, int Change)> moves = [];
        foreach (string path in paths)
        {
            spellings.Remove(path, out string? before, out _);
            KeyValuePair<string, string?>? after = find(path);
            if (before is not null && before != after?.Key)
            {
                moves.Add((before, -1));
            }

            if (after is var (spelled, value))
            {
                values.Add(spelled, value);
                moves.AddRange(spelled == before ? [] : [(spelled, 1)]);
            }
        }

        return new(values, _sections.IsValueCreated ? new(Update(_sections.Value, moves)) : null);
    }

    public bool TryGet(string path, out string? value)
    {
        Reads?.Add(path);
        return Values.TryGetValue(path, out value);
    }

    public IEnumerable<string> GetChildKeys(IEnumerable<string> earlierKeys, string? parentPath)
    {
        Dictionary<string, int> children = _sections.Value.GetValueOrDefault(parentPath is null ? "" : parentPath + ':')
            ?? [];

        // Which spelling wins must not depend on the order of the changes, or a restart would change it.
        IEnumerable<string> own = children.Keys.Order(StringComparer.Ordinal).Distinct(IgnoreCase);
        return [.. own.Concat(earlierKeys).Order(ConfigurationKeyComparer.Instance)];
    }

    /// <summary>
    /// Adds and removes paths. It copies the sections that change, and leaves the old index as it is.
    /// </summary>
    private static Sections Update(Sections old, IEnumerable<(string Path, int Change)> moves)
    {
        Sections? sections = null;
        foreach ((string path, int change) in moves)
        {
            sections ??= new(old, IgnoreCase);
            int start = 0;
            foreach (string child in path.Split(':'))
            {
                string section = path[..start];
                Dictionary<string, int>? children = sections.GetValueOrDefault(section);
                if (children is null || children == old.GetValueOrDefault(section))
                {
                    children = new(children ?? []);
                    sections[section] = children;
                }

                children[child] = children.GetValueOrDefault(child) + change;
                if (children[child] == 0 && children.Remove(child) && children.Count == 0)
                {
                    sections.Remove(section);
                }

                start += child.Length + 1;
            }
        }

        return sections ?? old;
    }
}
