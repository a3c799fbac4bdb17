using RaftStore.Node.Codec;
using RaftStore.Node.Handshakes;
using RaftStore.Node.Messages;

namespace RaftStore.Node.Bootstrap;

/// <summary>Encodes and decodes a <see cref="BootstrapStatus"/>.</summary>
public static class BootstrapCodec
{
    /// <summary>
    /// Maximum message length in bytes. Even with the longest names and addresses, a message that lists the maximum
    /// number of members (<see cref="MaxInitialMembers"/>) is under half this length.
    /// </summary>
    public const int MaxLengthBytes = 32 << 10;

    /// <summary>
    /// Maximum number of initial members. Every initial member becomes a voter, and a cluster with more voters than
    /// this limit is impractical.
    /// </summary>
    public const int MaxInitialMembers = 31;

    /// <summary>The longest address, in characters: a DNS name (253) and a port.</summary>
    public const int MaxAddressLength = 260;

    /// <summary>Encodes a status as a <see cref="BootstrapMessage"/>.</summary>
    public static byte[] Encode(BootstrapStatus status)
    {
        return ProtobufMessages.Encode(
            new BootstrapMessage
            {
                From = status.From,
                To = status.To,
                Incarnation = status.Incarnation,
                Sequence = (ulong)status.Sequence,
                Challenge = status.Challenge,
                Echo = status.Echo,
                ClusterId = status.Cluster.Value,
                Formed = status.IsFormed,
                InitialMembers = InitialClusterMember.Of(status.InitialMembers),
                Met = [.. status.Met],
            }
        );
    }

    /// <summary>Decodes a status and checks every length in it.</summary>
    /// <returns>Null if the bytes are malformed; <paramref name="error"/> then holds the reason.</returns>
    public static BootstrapStatus? TryDecode(ReadOnlySpan<byte> bytes, out string? error)
    {
        if (ProtobufMessages.TryParse<BootstrapMessage>(bytes) is not { } message)
        {
            error = "it is not a bootstrap message";
            return null;
        }

        error = Check(message);
        if (error is not null)
        {
            return null;
        }

        return new BootstrapStatus
        {
            From = message.From,
            To = message.To,
            Incarnation = message.Incarnation,
            Sequence = (long)message.Sequence,
            Challenge = message.Challenge,
            Echo = message.Echo,
            InitialMembers = InitialCluster.Create(
                message.InitialMembers.Select(member => (member.Name, member.PeerAddress))
            ),
            Cluster = new ClusterId(message.ClusterId),
            IsFormed = message.Formed,
            Met = message.Met,
        };
    }

    /// <summary>
    /// Decodes a status that was received from <paramref name="sender"/>, and verifies the sender name in the status.
    /// </summary>
    /// <exception cref="HandshakeException">
    /// The bytes are malformed, or the status names another node as its sender.
    /// </exception>
    public static BootstrapStatus DecodeFrom(string sender, ReadOnlySpan<byte> bytes)
    {
        BootstrapStatus status = TryDecode(bytes, out string? error)
            ?? throw new HandshakeException($"{sender} sent a malformed bootstrap message: {error}");
        if (status.From != sender)
        {
            throw new HandshakeException($"{sender} sent a bootstrap message in the name of {status.From}");
        }

        return status;
    }

    /// <returns>The error, or null.</returns>
    private static string? Check(BootstrapMessage message)
    {
        if (!IsName(message.From) || !IsName(message.To))
        {
            return "it has no sender or no receiver";
        }

        if (message.Sequence > long.MaxValue)
        {
            return $"its sequence number {message.Sequence} is too large";
        }

        if (message.InitialMembers.Length is 0 or > MaxInitialMembers || message.Met.Length > MaxInitialMembers)
        {
            return $"it lists {message.InitialMembers.Length} initial members, and {message.Met.Length} as met, but only 1 to {MaxInitialMembers} are allowed";
        }

        bool areMembersValid =
            message.InitialMembers.All(member =>
                IsName(member.Name) && member.PeerAddress.Length is > 0 and <= MaxAddressLength
            )
            && message.InitialMembers.DistinctBy(member => member.Name).Count() == message.InitialMembers.Length;
        if (!areMembersValid || !message.Met.All(IsName))
        {
            return "a name or an address in it is missing, too long or duplicated";
        }

        return message.Formed && message.ClusterId == 0 ? "it claims to be formed but has no cluster" : null;
    }

    private static bool IsName(string name) => name.Length is > 0 and <= HandshakeRules.MaxNameLength;
}
