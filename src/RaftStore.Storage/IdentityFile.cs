using System.Globalization;
using System.Text;
using System.Text.Json;
using System.Text.Json.Serialization;
using RaftStore.Raft.Membership;
using RaftStore.Storage.Files;

namespace RaftStore.Storage;

/// <summary>
/// Encodes <c>identity.json</c>. The file is readable JSON with a checksum, so that an edited or damaged file is not
/// mistaken for another node's identity.
/// </summary>
/// <remarks>
/// The last property is <c>"crc32c"</c>. The checksum is a CRC-32C, written as eight hexadecimal digits. The checksum
/// is computed over everything before the comma that precedes <c>"crc32c"</c>. <c>FORMAT.md</c> has an example.
/// </remarks>
internal static class IdentityFile
{
    internal const string Name = "identity.json";

    /// <summary>
    /// The maximum file length. A file that lists seven members takes 2 KiB, so the limit leaves room for hundreds of
    /// members.
    /// </summary>
    internal const int MaxLengthBytes = 1 << 20;

    private const int Format = 1;
    private const string ChecksumStart = ",\n  \"crc32c\": \"";
    private const string ChecksumEnd = "\"\n}\n";
    private const int ChecksumDigits = 8;

    internal static byte[] Encode(NodeIdentity identity)
    {
        Configuration members = identity.InitialMembers;
        string state = identity.State == BootstrapPhase.Formed ? "formed" : "forming";
        IdentityRecord record = new(
            Format,
            identity.Cluster.ToString(),
            identity.Node.Value,
            identity.Name,
            state,
            [.. members.Voters.Select(ToRecord)]
        );

        // Only a node that joined an existing cluster has an instance number, and needs the optional fields.
        if (identity.Instance != 0)
        {
            record = record with
            {
                Learners = [.. members.Learners.Select(ToRecord)],
                NextId = members.NextId.Value,
                WantedVoters = members.WantedVoters,
                Instance = ToHex(identity.Instance),
            };
        }

        if (identity.Lineage != Lineage.None)
        {
            record = record with { Lineage = ToRecord(identity.Lineage) };
        }

        // Cut off the closing "\n}" of the JSON object, so that the checksum can be appended as the last property.
        byte[] covered = JsonSerializer.SerializeToUtf8Bytes(record, IdentityJson.Default.IdentityRecord)[..^2];
        return [.. covered, .. EncodeEnd(covered)];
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
        catch (Exception failure)
            when (failure
                    is JsonException
                        or InvalidOperationException
                        or KeyNotFoundException
                        or FormatException
                        or ArgumentException
                        or OverflowException
            )
        {
            throw new DataDirectoryException(
                path,
                offsetBytes: -1,
                $"its checksum is correct, but it is not a node's identity ({failure.Message})"
            );
        }
    }

    private static void CheckChecksum(string path, ReadOnlySpan<byte> content)
    {
        int tail = ChecksumStart.Length + ChecksumDigits + ChecksumEnd.Length;
        if (content.Length > tail && content[^tail..].SequenceEqual(EncodeEnd(content[..^tail])))
        {
            return;
        }

        throw new DataDirectoryException(
            path,
            offsetBytes: -1,
            "the file is damaged: restore it, or start with an empty directory and a new name"
        );
    }

    /// <summary>Builds the end of the file: a comma, the checksum property and the closing brace.</summary>
    private static byte[] EncodeEnd(ReadOnlySpan<byte> covered) =>
        Encoding.ASCII.GetBytes(
            ChecksumStart + Crc32C.Compute(covered).ToString("x8", CultureInfo.InvariantCulture) + ChecksumEnd
        );

    private static MemberRecord ToRecord(Member member) =>
        new(
            member.Id.Value,
            member.Name,
            member.PeerAddress,
            member.ClientAddress,
            ToHex(member.Instance),
            member.AutoPromote,
            member.IsSpare,
            member.Replaces.Value,
            member.Zone == "" ? null : member.Zone,
            member.LeaderPriority,
            member.IsReadReplica
        );

    private static Member ToMember(MemberRecord record) =>
        new(new NodeId(record.Id), record.Name, record.Peer, record.Client)
        {
            Instance = FromHex(record.Instance),
            AutoPromote = record.PromotesItself,
            IsSpare = record.Spare,
            Replaces = new NodeId(record.Replaces),
            Placement = new Placement(record.Zone ?? "", record.LeaderPriority),
            IsReadReplica = record.ReadReplica,
        };

    private static LineageRecord ToRecord(Lineage lineage) =>
        new(
            lineage.Standing,
            [.. lineage.Ancestors.Select(cluster => cluster.ToString())],
            [.. lineage.FormerAddresses],
            [.. lineage.Successors.Select(cluster => cluster.ToString())]
        );

    private static Lineage ToLineage(LineageRecord record) =>
        new()
        {
            Standing = record.Standing,
            Ancestors = [.. record.Ancestors.Select(text => new ClusterId(FromHex(text)))],
            FormerAddresses = [.. record.FormerAddresses],
            Successors = [.. record.Successors.Select(text => new ClusterId(FromHex(text)))],
        };

    private static NodeIdentity Read(string path, JsonElement root)
    {
        int format = root.GetProperty("format").GetInt32();
        if (format != Format)
        {
            throw new DataDirectoryException(
                path,
                offsetBytes: -1,
                $"the directory has format {format}, but this version reads only format {Format}. Start the version of RaftStore that wrote it, or a "
                    + $"newer one"
            );
        }

        IdentityRecord record = root.Deserialize(IdentityJson.Default.IdentityRecord)!;
        BootstrapPhase phase = record.State switch
        {
            "formed" => BootstrapPhase.Formed,
            "forming" => BootstrapPhase.Forming,
            _ => throw new FormatException($"state is '{record.State}'"),
        };
        Configuration members = new(
            [.. record.Founders.Select(ToMember)],
            [],
            [.. record.Learners?.Select(ToMember) ?? []],
            new NodeId(record.NextId),
            record.WantedVoters
        );
        return new NodeIdentity(
            new ClusterId(FromHex(record.Cluster)),
            new NodeId(record.Node),
            record.Name,
            phase,
            members
        )
        {
            Instance = FromHex(record.Instance),
            Lineage = record.Lineage is null ? Lineage.None : ToLineage(record.Lineage),
        };
    }

    private static string? ToHex(ulong number) =>
        number == 0 ? null : number.ToString("x16", CultureInfo.InvariantCulture);

    private static ulong FromHex(string? text) =>
        ulong.Parse(text ?? "0", NumberStyles.AllowHexSpecifier, CultureInfo.InvariantCulture);
}

/// <summary>The fields of <c>identity.json</c>.</summary>
internal sealed record IdentityRecord(
    int Format,
    string Cluster,
    uint Node,
    string Name,
    string State,
    MemberRecord[] Founders,
    MemberRecord[]? Learners = null,
    uint NextId = 0,
    int? WantedVoters = null,
    string? Instance = null,
    LineageRecord? Lineage = null
);

/// <summary>A <see cref="Storage.Lineage"/> in <c>identity.json</c>.</summary>
internal sealed record LineageRecord(
    [property: JsonIgnore(Condition = JsonIgnoreCondition.Never)] Standing Standing,
    string[] Ancestors,
    string[] FormerAddresses,
    string[] Successors
);

/// <summary>
/// A member in <c>identity.json</c>. It is a struct, so that the serializer refuses a null in a list.
/// </summary>
[method: JsonConstructor]
internal readonly record struct MemberRecord(
    uint Id,
    string Name,
    string Peer,
    string Client,
    string? Instance = null,
    bool PromotesItself = false,
    bool Spare = false,
    uint Replaces = 0,
    string? Zone = null,
    int LeaderPriority = 0,
    bool ReadReplica = false
);

[JsonSourceGenerationOptions(
    PropertyNamingPolicy = JsonKnownNamingPolicy.CamelCase,
    DefaultIgnoreCondition = JsonIgnoreCondition.WhenWritingDefault,
    UseStringEnumConverter = true,
    WriteIndented = true,
    NewLine = "\n",
    RespectNullableAnnotations = true,
    RespectRequiredConstructorParameters = true
)]
[JsonSerializable(typeof(IdentityRecord))]
internal sealed partial class IdentityJson : JsonSerializerContext;
