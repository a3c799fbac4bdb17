using System.Text.Json.Nodes;
using System.Text.RegularExpressions;
using YamlDotNet.Core;
using YamlDotNet.Core.Events;

namespace RaftStore.Kvctl.Migration;

/// <summary>Writes a document as YAML. A string is in quotes unless every version of YAML takes it for one.</summary>
internal static partial class YamlWriter
{
    public static string Write(JsonNode document)
    {
        using StringWriter text = new();
        Emitter emitter = new(text, EmitterSettings.Default.WithNewLine("\n"));
        emitter.Emit(new StreamStart());
        emitter.Emit(new DocumentStart());
        Write(emitter, document);
        emitter.Emit(new DocumentEnd(isImplicit: true));
        return text.ToString();
    }

    private static void Write(Emitter emitter, JsonNode? node)
    {
        if (node is JsonObject members)
        {
            emitter.Emit(new MappingStart());
            foreach ((string name, JsonNode? member) in members)
            {
                Write(emitter, name);
                Write(emitter, member);
            }

            emitter.Emit(new MappingEnd());
        }
        else if (node is JsonArray items)
        {
            emitter.Emit(new SequenceStart(default, default, isImplicit: true, SequenceStyle.Block));
            foreach (JsonNode? item in items)
            {
                Write(emitter, item);
            }

            emitter.Emit(new SequenceEnd());
        }
        else
        {
            string value = $"{node!.GetValue<object>()}";
            bool isPlain = node.GetValueKind() != JsonValueKind.String || Word().IsMatch(value);
            emitter.Emit(
                new Scalar(default, default, value, isPlain ? ScalarStyle.Plain : ScalarStyle.DoubleQuoted, true, true)
            );
        }
    }

    [GeneratedRegex(@"^(?!(y|n|yes|no|on|off|true|false|null)\z)[a-z_][\w./-]*\z", RegexOptions.IgnoreCase)]
    private static partial Regex Word();
}
