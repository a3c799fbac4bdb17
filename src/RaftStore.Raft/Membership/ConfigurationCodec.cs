using System.Buffers;
using System.Buffers.Binary;
using System.Text;

namespace RaftStore.Raft.Membership;

/// <summary>Encodes a configuration. The format is the same in the log, in snapshot files and on the wire.</summary>
/// <remarks>
/// Little-endian:
/// <code>
///  0  u8   format: 2 if any member has a placement (a zone, a leader priority, or the role of read replica),
///          otherwise 1
///  1  u8   the wanted number of voters; 0 if the configuration has exactly that many
///  2  u16  number of members, at least 1
///  4  u32  the next id
///  8  the members in order of their ids, each:
///      0  u32  id
///      4  u8   1 votes | 2 voted before the change that is under way | 4 auto-promote | 8 read replica (format 2) |
///              16 spare | 32 stopped; 0 for any other learner
///      5  u32  id of the member it replaces, or 0
///      9  u64  instance, or 0
///     17  three texts: name, peer address, client address, each u16 length in bytes | UTF-8
///         in format 2: i32 leader priority, then the zone as a text
///     the rest: u32 ids of the evicted members, at most 256
/// </code>
/// The reader checks every byte.
/// </remarks>
public static class ConfigurationCodec
{
    /// <summary>Maximum number of members. The limit bounds the work of decoding untrusted bytes.</summary>
    public const int MaxMembers = 1024;

    /// <summary>Maximum length of a name or an address, in characters.</summary>
    public const int MaxTextLength = 1024;

    private const byte PlainFormat = 1;
    private const byte PlacementFormat = 2;
    private const int HeaderBytes = 8;
    private const int MemberHeaderBytes = 17;

    // The flags of a member.
    private const byte Votes = 1;
    private const byte VotedBefore = 2;
    private const byte AutoPromote = 4;
    private const byte ReadReplica = 8;
    private const byte Spare = 16;
    private const byte Stopped = 32;

    private static readonly UTF8Encoding StrictUtf8 = new(
        encoderShouldEmitUTF8Identifier: false,
        throwOnInvalidBytes: true
    );

    /// <summary>Encodes the configuration.</summary>
    public static byte[] Encode(Configuration configuration)
    {
        ArrayBufferWriter<byte> target = new();
        Span<byte> header = target.GetSpan(HeaderBytes)[..HeaderBytes];
        byte format = FormatOf(configuration);
        header[0] = format;
        header[1] = WantedVotersOf(configuration);
        BinaryPrimitives.WriteUInt16LittleEndian(header[2..], checked((ushort)configuration.Members.Length));
        BinaryPrimitives.WriteUInt32LittleEndian(header[4..], configuration.NextId.Value);
        target.Advance(HeaderBytes);
        foreach (Member member in configuration.Members)
        {
            Span<byte> record = target.GetSpan(MemberHeaderBytes)[..MemberHeaderBytes];
            bool votes = configuration.KeepsVote(member.Id);
            bool votedBefore = configuration.OutgoingIds.AsSpan().BinarySearch(member.Id) >= 0;
            BinaryPrimitives.WriteUInt32LittleEndian(record, member.Id.Value);
            record[4] = (byte)(
                (votes ? Votes : 0)
                | (votedBefore ? VotedBefore : 0)
                | (member.AutoPromote ? AutoPromote : 0)
                | (member.IsReadReplica ? ReadReplica : 0)
                | (member.IsSpare ? Spare : 0)
                | (member.IsStopped ? Stopped : 0)
            );
            BinaryPrimitives.WriteUInt32LittleEndian(record[5..], member.Replaces.Value);
            BinaryPrimitives.WriteUInt64LittleEndian(record[9..], member.Instance);
            target.Advance(MemberHeaderBytes);
            WriteText(target, member.Name);
            WriteText(target, member.PeerAddress);
            WriteText(target, member.ClientAddress);
            if (format == PlacementFormat)
            {
                BinaryPrimitives.WriteInt32LittleEndian(target.GetSpan(sizeof(int)), member.LeaderPriority);
                target.Advance(sizeof(int));
                WriteText(target, member.Zone);
            }
        }

        foreach (NodeId evicted in configuration.Evicted)
        {
            BinaryPrimitives.WriteUInt32LittleEndian(target.GetSpan(sizeof(uint)), evicted.Value);
            target.Advance(sizeof(uint));
        }

        return target.WrittenSpan.ToArray();
    }

    /// <summary>Decodes a configuration; null if the bytes are not valid.</summary>
    public static Configuration? TryDecode(ReadOnlySpan<byte> bytes)
    {
        if (bytes.Length < HeaderBytes || bytes[0] is not (PlainFormat or PlacementFormat))
        {
            return null;
        }

        byte format = bytes[0];
        byte wanted = bytes[1];
        int count = BinaryPrimitives.ReadUInt16LittleEndian(bytes[2..]);
        NodeId nextId = new(BinaryPrimitives.ReadUInt32LittleEndian(bytes[4..]));
        bytes = bytes[HeaderBytes..];
        if (count is 0 or > MaxMembers)
        {
            return null;
        }

        List<Member> voters = [];
        List<Member> outgoing = [];
        List<Member> learners = [];
        NodeId last = NodeId.None;
        for (int i = 0; i < count; i++)
        {
            if (
                !TryReadMember(ref bytes, out Member? member, out byte flags)
                || member.Id <= last
                || (format == PlacementFormat && !TryReadPlacement(ref bytes, ref member))
            )
            {
                return null;
            }

            last = member.Id;
            if ((flags & Votes) != 0)
            {
                voters.Add(member);
            }

            if ((flags & VotedBefore) != 0)
            {
                outgoing.Add(member);
            }

            if ((flags & (Votes | VotedBefore)) == 0)
            {
                learners.Add(member);
            }
        }

        List<NodeId> evicted = [];
        while (
            evicted.Count < Configuration.MaxEvicted && BinaryPrimitives.TryReadUInt32LittleEndian(bytes, out uint id)
        )
        {
            evicted.Add(new NodeId(id));
            bytes = bytes[sizeof(uint)..];
        }

        if (!bytes.IsEmpty || nextId <= last)
        {
            return null;
        }

        try
        {
            Configuration decoded = new(voters, outgoing, learners, nextId, wanted == 0 ? null : wanted)
            {
                Evicted = [.. evicted],
            };

            // Accept only what Encode could have written.
            bool isValid =
                FormatOf(decoded) == format && WantedVotersOf(decoded) == wanted && evicted.All(decoded.WasRemoved);
            return isValid ? decoded : null;
        }
        catch (ArgumentException)
        {
            return null;
        }
    }

    private static byte WantedVotersOf(Configuration configuration) =>
        (byte)(configuration.WantedVoters == configuration.Voters.Length ? 0 : configuration.WantedVoters);

    private static byte FormatOf(Configuration configuration) =>
        configuration.Members.Any(member => member.HasPlacement) ? PlacementFormat : PlainFormat;

    private static bool TryReadMember(
        ref ReadOnlySpan<byte> bytes,
        [System.Diagnostics.CodeAnalysis.NotNullWhen(true)] out Member? member,
        out byte flags
    )
    {
        member = null;
        flags = 0;
        if (bytes.Length < MemberHeaderBytes)
        {
            return false;
        }

        NodeId id = new(BinaryPrimitives.ReadUInt32LittleEndian(bytes));
        flags = bytes[4];
        NodeId replaces = new(BinaryPrimitives.ReadUInt32LittleEndian(bytes[5..]));
        ulong instance = BinaryPrimitives.ReadUInt64LittleEndian(bytes[9..]);
        bytes = bytes[MemberHeaderBytes..];
        if (
            (flags & ~(Votes | VotedBefore | AutoPromote | ReadReplica | Spare | Stopped)) != 0
            || !TryReadText(ref bytes, out string? name)
            || !TryReadText(ref bytes, out string? peer)
            || !TryReadText(ref bytes, out string? client)
            || name.Length == 0
        )
        {
            return false;
        }

        member = new Member(id, name, peer, client)
        {
            Instance = instance,
            AutoPromote = (flags & AutoPromote) != 0,
            IsSpare = (flags & Spare) != 0,
            IsStopped = (flags & Stopped) != 0,
            Replaces = replaces,
            IsReadReplica = (flags & ReadReplica) != 0,
        };
        return true;
    }

    private static bool TryReadPlacement(ref ReadOnlySpan<byte> bytes, ref Member member)
    {
        if (!BinaryPrimitives.TryReadInt32LittleEndian(bytes, out int priority))
        {
            return false;
        }

        bytes = bytes[sizeof(int)..];
        if (!TryReadText(ref bytes, out string? zone))
        {
            return false;
        }

        member = member with { Placement = new Placement(zone, priority) };
        return true;
    }

    private static void WriteText(ArrayBufferWriter<byte> target, string text)
    {
        int length = StrictUtf8.GetByteCount(text);
        Span<byte> span = target.GetSpan(sizeof(ushort) + length);
        BinaryPrimitives.WriteUInt16LittleEndian(span, checked((ushort)length));
        StrictUtf8.GetBytes(text, span[sizeof(ushort)..]);
        target.Advance(sizeof(ushort) + length);
    }

    private static bool TryReadText(
        ref ReadOnlySpan<byte> bytes,
        [System.Diagnostics.CodeAnalysis.NotNullWhen(true)] out string? text
    )
    {
        text = null;
        if (bytes.Length < sizeof(ushort))
        {
            return false;
        }

        int length = BinaryPrimitives.ReadUInt16LittleEndian(bytes);
        bytes = bytes[sizeof(ushort)..];
        if (length > bytes.Length)
        {
            return false;
        }

        try
        {
            text = StrictUtf8.GetString(bytes[..length]);
        }
        catch (DecoderFallbackException)
        {
            return false;
        }

        bytes = bytes[length..];
        return text.Length <= MaxTextLength;
    }
}
