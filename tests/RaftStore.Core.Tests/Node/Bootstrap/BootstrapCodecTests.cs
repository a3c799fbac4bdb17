using RaftStore.Node.Bootstrap;
using RaftStore.Node.Handshakes;
using RaftStore.Raft;

namespace RaftStore.Node.Tests.Bootstrap;

public sealed class BootstrapCodecTests
{
    private static readonly BootstrapStatus Sample = new()
    {
        From = "n1",
        To = "n2",
        Incarnation = 0x0102030405060708,
        Sequence = 3,
        Challenge = 4,
        Echo = ulong.MaxValue,
        InitialMembers = InitialCluster.Create([("n2", "b:2"), ("n1", "a:1")]),
        Cluster = new ClusterId(9),
        IsFormed = true,
        Met = ["n2"],
    };

    [Fact]
    public void Codec_Status_RoundTrips()
    {
        BootstrapStatus? read = BootstrapCodec.TryDecode(BootstrapCodec.Encode(Sample), out string? error);

        Assert.Null(error);
        Assert.Equal(Sample with { InitialMembers = read!.InitialMembers, Met = read.Met }, read);
        Assert.Equal(Sample.InitialMembers.Voters.AsEnumerable(), read.InitialMembers.Voters.AsEnumerable());
        Assert.Equal(Sample.Met.AsEnumerable(), read.Met.AsEnumerable());
    }

    [Fact]
    public void Codec_WireBytes_AreTheReleasedOnes() =>
        Assert.Equal(
            "0A026E3112026E321908070605040302012003290400000000000000"
                + "31FFFFFFFFFFFFFFFF3A090A026E311203613A313A090A026E321203623A3241090000000000000048015202"
                + "6E32",
            Convert.ToHexString(BootstrapCodec.Encode(Sample))
        );

    [Fact]
    public void Codec_CutOrFlippedBytes_NeverThrow()
    {
        byte[] bytes = BootstrapCodec.Encode(Sample);
        int refused = 0;
        for (int i = 0; i < bytes.Length; i++)
        {
            byte[] flipped = (byte[])bytes.Clone();
            flipped[i] ^= 0xFF;
            refused += BootstrapCodec.TryDecode(flipped, out _) is null ? 1 : 0;
            refused += BootstrapCodec.TryDecode(bytes.AsSpan(0, i), out _) is null ? 1 : 0;
        }

        Assert.True(refused > bytes.Length / 2, $"only {refused} of {2 * bytes.Length} damaged messages were refused");
    }

    [Fact]
    public void Codec_TooManyInitialMembersOrTooLongNames_AreRefused()
    {
        BootstrapStatus crowd = Sample with
        {
            InitialMembers = InitialCluster.Create(
                Enumerable.Range(0, BootstrapCodec.MaxInitialMembers + 1).Select(i => ($"n{i:00}", "a:1"))
            ),
        };
        BootstrapStatus longName = Sample with { From = new string('x', HandshakeRules.MaxNameLength + 1) };
        BootstrapStatus noCluster = Sample with { Cluster = ClusterId.None };

        foreach (BootstrapStatus status in new[] { crowd, longName, noCluster })
        {
            Assert.Null(BootstrapCodec.TryDecode(BootstrapCodec.Encode(status), out string? error));
            Assert.NotNull(error);
        }
    }

    [Fact]
    public void Codec_LargestStatus_FitsTheLimit()
    {
        string Name(int i) => $"{i:00}".PadRight(HandshakeRules.MaxNameLength, 'x');
        BootstrapStatus largest = Sample with
        {
            From = Name(0),
            To = Name(1),
            InitialMembers = InitialCluster.Create(
                Enumerable
                    .Range(0, BootstrapCodec.MaxInitialMembers)
                    .Select(i => (Name(i), new string('y', BootstrapCodec.MaxAddressLength)))
            ),
            Met = [.. Enumerable.Range(0, BootstrapCodec.MaxInitialMembers).Select(Name)],
        };

        byte[] bytes = BootstrapCodec.Encode(largest);
        Assert.InRange(bytes.Length, 1, BootstrapCodec.MaxLengthBytes / 2);
        Assert.NotNull(BootstrapCodec.TryDecode(bytes, out _));
    }
}
