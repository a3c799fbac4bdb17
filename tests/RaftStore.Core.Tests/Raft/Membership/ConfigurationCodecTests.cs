using RaftStore.Raft.Log;
using RaftStore.Raft.Membership;
using RaftStore.Raft.Tests.Cluster;

namespace RaftStore.Raft.Tests.Membership;

public sealed class ConfigurationCodecTests
{
    private static readonly Configuration Sample = new(
        [new Member(N1, "a", "h:1", "")],
        [],
        [
            new Member(N3, "ü", "h:3", "u")
            {
                Instance = 0x1122334455667788,
                AutoPromote = true,
                Replaces = N1,
            },
        ],
        Driver.IdOf(7)
    );

    private static readonly Configuration Placed = new(
        [new Member(N1, "a", "", "") { Placement = new("z", -2) }],
        [],
        [new Member(N2, "b", "", "") { IsReadReplica = true }],
        N3
    );

    [Fact]
    public void Encode_MembersWithPlacement_ReturnsGoldenBytesOfFormat2()
    {
        byte[] bytes = ConfigurationCodec.Encode(Placed);

        Assert.Equal(
            "0200020003000000"
                + "01000000"
                + "01"
                + "00000000"
                + "0000000000000000"
                + "010061"
                + "0000"
                + "0000"
                + "FEFFFFFF"
                + "01007A"
                + "02000000"
                + "08"
                + "00000000"
                + "0000000000000000"
                + "010062"
                + "0000"
                + "0000"
                + "00000000"
                + "0000",
            Convert.ToHexString(bytes)
        );
        Assert.Equal<Member>(Placed.Members, ConfigurationCodec.TryDecode(bytes)!.Members);
    }

    [Fact]
    public void Encode_KnownConfiguration_ReturnsGoldenBytes() =>
        Assert.Equal(
            "0100020007000000"
                + "01000000"
                + "01"
                + "00000000"
                + "0000000000000000"
                + "010061"
                + "0300683A31"
                + "0000"
                + "03000000"
                + "04"
                + "01000000"
                + "8877665544332211"
                + "0200C3BC"
                + "0300683A33"
                + "010075",
            Convert.ToHexString(ConfigurationCodec.Encode(Sample))
        );

    [Fact]
    public void Encode_StoppedAndEvicted_ReturnsGoldenBytes()
    {
        Configuration members = new([new Member(N2, "b", "", "") { IsStopped = true }]) { Evicted = [N1] };

        byte[] bytes = ConfigurationCodec.Encode(members);

        Assert.Equal(
            "0100010003000000" + "02000000" + "21" + "000000000000000000000000" + "01006200000000" + "01000000",
            Convert.ToHexString(bytes)
        );
        Assert.Equal(bytes, ConfigurationCodec.Encode(ConfigurationCodec.TryDecode(bytes)!));

        // A member cannot have been evicted.
        bytes[^4] = 2;
        Assert.Null(ConfigurationCodec.TryDecode(bytes));
    }

    [Fact]
    public void Encode_SpareAndAVacancy_ReturnsGoldenBytes()
    {
        Configuration waiting = new(
            [new Member(N1, "a", "", "")],
            [],
            [new Member(N2, "b", "", "") { AutoPromote = true, IsSpare = true }],
            N3,
            3
        );

        byte[] bytes = ConfigurationCodec.Encode(waiting);

        Assert.Equal(
            "0103020003000000"
                + "01000000"
                + "01"
                + "00000000"
                + "0000000000000000"
                + "010061"
                + "0000"
                + "0000"
                + "02000000"
                + "14"
                + "00000000"
                + "0000000000000000"
                + "010062"
                + "0000"
                + "0000",
            Convert.ToHexString(bytes)
        );
        Assert.Equal(3, ConfigurationCodec.TryDecode(bytes)!.WantedVoters);
        Assert.Equal<Member>(waiting.Members, ConfigurationCodec.TryDecode(bytes)!.Members);
    }

    [Theory]
    [InlineData(false)]
    [InlineData(true)]
    public void TryDecode_CutOrTooLong_ReturnsNull(bool hasPlacement)
    {
        byte[] bytes = ConfigurationCodec.Encode(hasPlacement ? Placed : Sample);
        for (int length = 0; length < bytes.Length; length++)
        {
            Assert.Null(ConfigurationCodec.TryDecode(bytes.AsSpan(0, length)));
        }

        Assert.Null(ConfigurationCodec.TryDecode([.. bytes, 0]));
    }

    [Theory]
    [InlineData(false)]
    [InlineData(true)]
    public void TryDecode_AnyByteChanged_ReturnsNullOrValidConfiguration(bool hasPlacement)
    {
        byte[] bytes = ConfigurationCodec.Encode(hasPlacement ? Placed : Sample);
        for (int place = 0; place < bytes.Length; place++)
        {
            for (int value = 0; value < 256; value++)
            {
                byte[] changed = [.. bytes];
                changed[place] = (byte)value;
                if (ConfigurationCodec.TryDecode(changed) is { } read)
                {
                    Assert.Equal(changed, ConfigurationCodec.Encode(read));
                }
            }
        }
    }

    [Fact]
    public void Batch_ConfigurationNotAlone_IsRefused()
    {
        ReadOnlyMemory<byte> payload = ConfigurationCodec.Encode(Sample);
        EntryBatch two = EntryBatch.Seal(new EntryId(1, 1), 0, EntryKind.Configuration, [payload, payload]);
        EntryBatch unreadable = EntryBatch.Seal(new EntryId(1, 1), 0, EntryKind.Configuration, [payload[1..]]);

        Assert.Null(EntryBatch.TryDecode(two.Bytes, out string? alone));
        Assert.Contains("alone", alone);
        Assert.Null(EntryBatch.TryDecode(unreadable.Bytes, out string? unread));
        Assert.Contains("cannot read", unread);
    }
}
