using System.Buffers;
using System.Globalization;
using System.Text;
using System.Text.Json;
using RaftStore.Raft.Membership;
using RaftStore.Storage.Files;

namespace RaftStore.Storage;

/// <summary>Encodes <c>identity.json</c>. The file is readable JSON with a checksum, so that an edited or damaged file is not mistaken for another node's
/// identity.</summary>
/// <remarks> The last property is <c>"crc32c"</c>. The checksum is a CRC-32C, written as eight hexadecimal digits. The checksum is computed over everything
/// before the comma that precedes <c>"crc32c"</c>. <c>FORMAT.md</c> has an example. </remarks>
internal static class IdentityFile
{
    internal const string Name = "identity.json";

    /// <summary>The maximum file length. A file that lists seven members takes 2 KiB, so the limit leaves room for hundreds of members.</summary>
    internal const int MaxLengthBytes = 1 << 20;

    private const int Format = 1;
    private const string ChecksumStart = ",\n  \"crc32c\": \"";
    private const string ChecksumEnd = "\"\n}\n";
    private const int ChecksumDigits = 8;

    private static readonly JsonWriterOptions Layout = new() { Indented = true, NewLine = "\n" };

    internal static byte[] Encode(NodeIdentity identity)
    {
        ArrayBufferWriter<byte> text = new();
        using (Utf8JsonWriter json = new(text, Layout))
        {
            json.WriteStartObject();
            json.WriteNumber("format", Format);
            json.WriteString("cluster", identity.Cluster.ToString());
            json.WriteNumber("node", identity.Node.Value);
            json.WriteString("name", identity.Name);
            json.WriteString("state", identity.State == BootstrapPhase.Formed ? "formed" : "forming");
            Write(json, "founders", identity.InitialMembers.Voters);
            if (identity.Instance != 0)
            {
                Write(json, "learners", identity.InitialMembers.Learners);
                json.WriteNumber("nextId", identity.InitialMembers.NextId.Value);
                json.WriteNumber("wantedVoters", identity.InitialMembers.WantedVoters);
                json.WriteString("instance", Hex(identity.Instance));
            }

            json.WriteEndObject();
        }

        // Cut off the closing "\n}" of the JSON object, so that the checksum can be appended as the last property.
        ReadOnlySpan<byte> covered = text.WrittenSpan[..^2];
        return [.. covered, .. ChecksumOf(covered)];
    }

    /// <summary>Decodes the file.</summary>
    /// <exception cref="DataDirectoryException">The file is damaged or has a newer format.</exception>
    internal static NodeIdentity Decode(string path, ReadOnlySpan<byte> content)
    {
        CheckChecksum(path, content);
        try
        {
            using JsonDocument document = JsonDocument.Parse(content.ToArray());
            return Read(path, document.RootElement);
        }
        catch (Exception failure) when (failure is JsonException or InvalidOperationException or KeyNotFoundException or FormatException
            or ArgumentException or OverflowException)
        {
            throw new DataDirectoryException(path, -1, $"its checksum is correct, but it is not a node's identity ({failure.Message})");
        }
    }

    private static void CheckChecksum(string path, ReadOnlySpan<byte> content)
    {
        int tail = ChecksumStart.Length + ChecksumDigits + ChecksumEnd.Length;
        if (content.Length > tail && content[^tail..].SequenceEqual(ChecksumOf(content[..^tail])))
        {
            return;
        }

        throw new DataDirectoryException(path, -1, "the file is damaged: restore it, or start with an empty directory and a new name");
    }

    /// <summary>Builds the end of the file: a comma, the checksum property and the closing brace.</summary>
    private static byte[] ChecksumOf(ReadOnlySpan<byte> covered)
        => Encoding.ASCII.GetBytes(ChecksumStart + Crc32C.Compute(covered).ToString("x8", CultureInfo.InvariantCulture) + ChecksumEnd);

    private static void Write(Utf8JsonWriter json, string name, IEnumerable<Member> members)
    {
        json.WriteStartArray(name);
        foreach (Member member in members)
        {
            json.WriteStartObject();
            json.WriteNumber("id", member.Id.Value);
            json.WriteString("name", member.Name);
            json.WriteString("peer", member.PeerAddress);
            json.WriteString("client", member.ClientAddress);
            if (member.Instance != 0)
            {
                json.WriteString("instance", Hex(member.Instance));
            }

            if (member.AutoPromote)
            {
                json.WriteBoolean("promotesItself", true);
            }

            if (member.IsSpare)
            {
                json.WriteBoolean("spare", true);
            }

            if (!member.Replaces.IsNone)
            {
                json.WriteNumber("replaces", member.Replaces.Value);
            }

            if (member.HasPlacement)
            {
                json.WriteString("zone", member.Zone);
                json.WriteNumber("leaderPriority", member.LeaderPriority);
                json.WriteBoolean("readReplica", member.IsReadReplica);
            }

            json.WriteEndObject();
        }

        json.WriteEndArray();
    }

    private static Member[] ReadMembers(JsonElement list) => [.. list.EnumerateArray().Select(ReadMember)];

    private static Member ReadMember(JsonElement member)
        => new(new NodeId(member.GetProperty("id").GetUInt32()), Text(member, "name"), Text(member, "peer"), Text(member, "client"))
        {
            Instance = member.TryGetProperty("instance", out JsonElement instance) ? Hex(instance) : 0,
            AutoPromote = member.TryGetProperty("promotesItself", out JsonElement promotes) && promotes.GetBoolean(),
            IsSpare = member.TryGetProperty("spare", out JsonElement spare) && spare.GetBoolean(),
            Replaces = member.TryGetProperty("replaces", out JsonElement replaced) ? new NodeId(replaced.GetUInt32()) : NodeId.None,
            Placement = new Placement(
                member.TryGetProperty("zone", out _) ? Text(member, "zone") : "",
                member.TryGetProperty("leaderPriority", out JsonElement priority) ? priority.GetInt32() : 0),
            IsReadReplica = member.TryGetProperty("readReplica", out JsonElement replica) && replica.GetBoolean(),
        };

    private static NodeIdentity Read(string path, JsonElement root)
    {
        int format = root.GetProperty("format").GetInt32();
        if (format != Format)
        {
            throw new DataDirectoryException(path, -1,
                $"the directory has format {format}, but this version reads only format {Format}. Start the version of RaftStore that wrote it, or a "
                + $"newer one");
        }

        string state = Text(root, "state");
        bool hasJoined = root.TryGetProperty("instance", out JsonElement instance);
        Configuration members = new(
            ReadMembers(root.GetProperty("founders")),
            [],
            hasJoined ? ReadMembers(root.GetProperty("learners")) : [],
            hasJoined ? new NodeId(root.GetProperty("nextId").GetUInt32()) : NodeId.None,
            root.TryGetProperty("wantedVoters", out JsonElement wanted) ? wanted.GetInt32() : null);
        return new NodeIdentity(
            new ClusterId(Hex(root.GetProperty("cluster"))),
            new NodeId(root.GetProperty("node").GetUInt32()),
            Text(root, "name"),
            state switch
            {
                "formed" => BootstrapPhase.Formed,
                "forming" => BootstrapPhase.Forming,
                _ => throw new FormatException($"state is '{state}'"),
            },
            members)
        {
            Instance = hasJoined ? Hex(instance) : 0,
        };
    }

    private static string Hex(ulong number) => number.ToString("x16", CultureInfo.InvariantCulture);

    private static ulong Hex(JsonElement text) => ulong.Parse(text.GetString() ?? "", NumberStyles.AllowHexSpecifier, CultureInfo.InvariantCulture);

    private static string Text(JsonElement element, string name) => element.GetProperty(name).GetString() ?? throw new FormatException($"'{name}' is null");
}
