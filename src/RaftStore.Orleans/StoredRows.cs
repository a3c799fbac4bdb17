using System.Text.Json.Serialization;

namespace RaftStore.Orleans;

/// <summary>
/// The stored form of a <see cref="MembershipEntry"/>. Silos of different versions read the same rows, so the only
/// allowed change is to add a field.
/// </summary>
internal sealed record SiloRow(
    string Address,
    SiloStatus Status,
    int ProxyPort,
    string HostName,
    string SiloName,
    string? RoleName,
    int UpdateZone,
    int FaultZone,
    DateTime StartTime,
    DateTime IAmAliveTime,
    SuspectVote[] Suspects
)
{
    public static SiloRow Of(MembershipEntry entry) =>
        new(
            entry.SiloAddress.ToParsableString(),
            entry.Status,
            entry.ProxyPort,
            entry.HostName,
            entry.SiloName,
            entry.RoleName,
            entry.UpdateZone,
            entry.FaultZone,
            entry.StartTime,
            entry.IAmAliveTime,
            [.. (entry.SuspectTimes ?? []).Select(vote => new SuspectVote(vote.Item1.ToParsableString(), vote.Item2))]
        );

    public MembershipEntry ToEntry() =>
        new()
        {
            SiloAddress = SiloAddress.FromParsableString(Address),
            Status = Status,
            ProxyPort = ProxyPort,
            HostName = HostName,
            SiloName = SiloName,
            RoleName = RoleName,
            UpdateZone = UpdateZone,
            FaultZone = FaultZone,
            StartTime = StartTime,
            IAmAliveTime = IAmAliveTime,
            SuspectTimes =
            [
                .. Suspects.Select(vote => Tuple.Create(SiloAddress.FromParsableString(vote.Silo), vote.Time)),
            ],
        };
}

/// <summary>One silo's vote that another is dead.</summary>
internal sealed record SuspectVote(string Silo, DateTime Time);

/// <summary>
/// The stored form of a <see cref="ReminderEntry"/>. The grain id is stored as bytes, because the id's string form
/// cannot always be parsed.
/// </summary>
internal sealed record ReminderRow(byte[] GrainType, byte[] GrainKey, string Name, DateTime StartAt, TimeSpan Period)
{
    public static ReminderRow Of(ReminderEntry entry) =>
        new(
            entry.GrainId.Type.AsSpan().ToArray(),
            entry.GrainId.Key.AsSpan().ToArray(),
            entry.ReminderName,
            entry.StartAt,
            entry.Period
        );

    public ReminderEntry ToEntry(string etag) =>
        new()
        {
            GrainId = new GrainId(new GrainType(GrainType), new IdSpan(GrainKey)),
            ReminderName = Name,
            StartAt = StartAt,
            Period = Period,
            ETag = etag,
        };
}

[JsonSourceGenerationOptions(PropertyNamingPolicy = JsonKnownNamingPolicy.CamelCase, UseStringEnumConverter = true)]
[JsonSerializable(typeof(SiloRow))]
[JsonSerializable(typeof(ReminderRow))]
internal sealed partial class RowJson : JsonSerializerContext;
