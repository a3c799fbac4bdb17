using YamlDotNet.Core;
using YamlDotNet.Core.Events;

namespace RaftStore.Kvctl.Migration;

/// <summary>
/// Turns a YAML document into keys, as <see cref="NestedJsonReader"/> does with JSON. Scalars keep their text. The
/// library's own document model is not used, because it limits neither the depth nor what aliases multiply.
/// </summary>
internal sealed class YamlReader(SourceText text, SettingList settings)
{
    private readonly Parser _parser = new(new StringReader(text.ToString()));
    private readonly Dictionary<AnchorName, Node> _anchors = [];

    /// <summary>Where an error is.</summary>
    private Mark _position;

    /// <summary>How many nodes have been read or merged.</summary>
    private int _nodes;

    public void Read()
    {
        try
        {
            _parser.Consume<StreamStart>();
            bool hasDocument = false;
            while (_parser.TryConsume<DocumentStart>(out _))
            {
                Node root = ReadNode(depth: 0);
                _parser.Consume<DocumentEnd>();
                if (root.Start is Scalar { Value: "" })
                {
                    continue;
                }

                _position = root.Start.Start;
                if (hasDocument || root.Start is not MappingStart)
                {
                    throw new InvalidDataException(
                        hasDocument
                            ? "begins a second document; give each its own file"
                            : "is not a mapping of names to values"
                    );
                }

                hasDocument = true;
                AddChildren("", root);
            }

            settings.RefuseDump();
        }
        catch (Exception e)
            when (e is YamlException or InvalidDataException or InvalidOperationException or ArgumentException)
        {
            Mark at = (e as YamlException)?.Start ?? _position;
            Mark end = (e as YamlException)?.End ?? at;
            throw text.Error(
                end.Line > at.Line ? $"line {at.Line} to line {end.Line}" : $"line {at.Line}, column {at.Column}",
                e is InvalidDataException
                    ? e.Message
                    : $"is not valid YAML: {(e is YamlException ? e.Message : "a bracket that follows is not closed, or an escape is wrong")}"
            );
        }
    }

    private void AddChildren(string section, Node parent)
    {
        foreach ((string name, Node node) in parent.Children)
        {
            _position = node.Start.Start;
            string key = SettingList.KeyOf(section, name);
            if (node.Children.Count > 0)
            {
                AddChildren(key, node);
                continue;
            }

            settings.Add(
                key,
                node.Start switch
                {
                    MappingStart
                    or Scalar
                    {
                        Style: ScalarStyle.Plain,
                        Tag.IsEmpty: true,
                        Value: "" or "~" or "null" or "Null" or "NULL"
                    } => null,
                    Scalar scalar => Encoding.UTF8.GetBytes(scalar.Value),
                    _ => [],
                }
            );
        }
    }

    private Node ReadNode(int depth)
    {
        if (_parser.TryConsume<AnchorAlias>(out AnchorAlias? alias))
        {
            _position = alias.Start;
            return _anchors.GetValueOrDefault(alias.Value)
                ?? throw new InvalidDataException("has an alias without an anchor; if * is text, put it in quotes");
        }

        Node node = new(_parser.Consume<NodeEvent>(), []);
        _position = node.Start.Start;
        if (depth > SettingList.MaxDepth)
        {
            throw new InvalidDataException($"is nested more than {SettingList.MaxDepth} deep");
        }

        if (!node.Start.Tag.IsEmpty && node.Start.Tag != "tag:yaml.org,2002:str")
        {
            throw new InvalidDataException("has a tag, which would be lost; if ! is text, put it in quotes");
        }

        if (node.Start is not Scalar)
        {
            ReadChildren(node, depth + 1);
        }

        _anchors[node.Start.Anchor] = node;
        return node;
    }

    private void ReadChildren(Node parent, int depth)
    {
        List<Node> merged = [];
        while (!_parser.TryConsume<MappingEnd>(out _) && !_parser.TryConsume<SequenceEnd>(out _))
        {
            Scalar? name =
                parent.Start is MappingStart
                    ? ReadNode(depth).Start as Scalar
                        ?? throw new InvalidDataException(
                            "has a name that is no text; if { or [ is text, put it in quotes"
                        )
                    : null;
            Node child = ReadNode(depth);
            Count(1);
            if (name is { Value: "<<", Style: ScalarStyle.Plain })
            {
                merged.AddRange(child.Start is SequenceStart ? child.Children.Values : [child]);
                Count(child.Children.Count);
            }
            else if (!parent.Children.TryAdd(name?.Value ?? $"{parent.Children.Count}", child))
            {
                _position = name!.Start;
                throw new InvalidDataException($"sets '{name.Value}' a second time");
            }
        }

        // The mapping's own names win, and then the earlier of the merged ones.
        foreach (Node source in merged)
        {
            Count(source.Children.Count);
            foreach (
                (string name, Node child) in source.Start is MappingStart
                    ? source.Children
                    : throw new InvalidDataException("merges something that is no mapping")
            )
            {
                parent.Children.TryAdd(name, child);
            }
        }
    }

    private void Count(int nodes)
    {
        _nodes += nodes;
        if (_nodes > SettingList.MaxCount)
        {
            throw SettingList.TooLarge();
        }
    }

    /// <param name="Children">The items of a sequence are named by their index.</param>
    private sealed record Node(NodeEvent Start, Dictionary<string, Node> Children);
}
