using System.Diagnostics;
using RaftStore.Node.Messages;

namespace RaftStore.Node.Codec;

/// <summary>Encodes and decodes forwarded commands and their results.</summary>
internal static class ForwardCodec
{
    /// <summary>
    /// The maximum size of a frame with several commands or results, in bytes. A larger command or result gets its own
    /// frame.
    /// </summary>
    public const int FrameBytes = 256 << 10;

    /// <summary>The maximum command length in bytes: a command must fit into one log batch.</summary>
    public const int MaxCommandBytes =
        EntryBatch.MaxLengthBytes - EntryBatch.HeaderBytes - EntryBatch.EntryHeaderBytes - EntryOrigin.LengthBytes;

    /// <summary>The length of a sampled command's trace context in a frame, in bytes.</summary>
    public const int TraceBytes = sizeof(uint) + TraceIdBytes + SpanIdBytes;

    /// <summary><see cref="ForwardedCommand.RecordsOrigin"/> is sent in the top bit of the timeout field.</summary>
    private const uint RecordsOriginBit = 1u << 31;

    private const int TraceIdBytes = 16;
    private const int SpanIdBytes = 8;

    // A command's id, timeout and length.
    private const int CommandHeaderBytes = 16;

    /// <summary>A result's id, outcome and length.</summary>
    public const int ResultHeaderBytes = 13;

    /// <summary>A command's length in a frame, in bytes.</summary>
    public static int BytesOf(ReadOnlyMemory<byte> command) => CommandHeaderBytes + command.Length;

    /// <summary>A result's length in a frame, in bytes.</summary>
    public static int BytesOf(in ForwardedResult result) =>
        ResultHeaderBytes + (result.Outcome == ForwardOutcome.Applied ? (int)result.Result.EncodedBytes : 0);

    /// <summary>Encodes commands.</summary>
    /// <param name="traces">The spans of the sampled commands, by position in <paramref name="commands"/>. Pass no
    /// spans unless the receiver accepts trace contexts.</param>
    public static PeerFrame Encode(
        FrameEnvelope envelope,
        ReadOnlySpan<ForwardedCommand> commands,
        ReadOnlySpan<(int Position, ActivityContext Parent)> traces = default
    )
    {
        int length = traces.Length * TraceBytes;
        foreach (ref readonly ForwardedCommand command in commands)
        {
            length += BytesOf(command.Command);
        }

        FrameWriter writer = new(FrameKind.ForwardRequest, envelope, sizeof(uint) + length);
        writer.UInt32((uint)commands.Length);
        foreach (ref readonly ForwardedCommand command in commands)
        {
            writer.UInt64(command.Id);
            writer.UInt32(command.TimeoutMs | (command.RecordsOrigin ? RecordsOriginBit : 0));
            writer.UInt32((uint)command.Command.Length);
            command.Command.Span.CopyTo(writer.Reserve(command.Command.Length));
        }

        foreach ((int position, ActivityContext parent) in traces)
        {
            writer.UInt32((uint)position);
            parent.TraceId.CopyTo(writer.Reserve(TraceIdBytes));
            parent.SpanId.CopyTo(writer.Reserve(SpanIdBytes));
        }

        return writer.Finish();
    }

    public static PeerFrame Encode(FrameEnvelope envelope, ForwardStatusRequest query)
    {
        FrameWriter writer = new(
            FrameKind.ForwardStatusRequest,
            envelope,
            sizeof(uint) + (query.Ids.Count * sizeof(ulong))
        );
        writer.UInt32((uint)query.Ids.Count);
        foreach (ulong id in query.Ids)
        {
            writer.UInt64(id);
        }

        return writer.Finish();
    }

    /// <summary>Encodes results.</summary>
    /// <param name="kind"><see cref="FrameKind.ForwardQueryResponse"/> if the results are being resent.</param>
    /// <param name="appliedIndex">See <see cref="ForwardResponse.AppliedIndex"/>.</param>
    public static PeerFrame Encode(
        FrameEnvelope envelope,
        ReadOnlySpan<ForwardedResult> results,
        FrameKind kind = FrameKind.ForwardResponse,
        long appliedIndex = 0
    )
    {
        int length = appliedIndex > 0 ? sizeof(long) : 0;
        foreach (ref readonly ForwardedResult result in results)
        {
            length += BytesOf(result);
        }

        FrameWriter writer = new(kind, envelope, sizeof(uint) + length);
        writer.UInt32((uint)results.Length);
        foreach (ref readonly ForwardedResult result in results)
        {
            int bytes = BytesOf(result) - ResultHeaderBytes;
            writer.UInt64(result.Id);
            writer.Byte((byte)result.Outcome);
            writer.UInt32((uint)bytes);
            if (bytes > 0)
            {
                result.Result.Write(writer.Reserve(bytes));
            }
        }

        if (appliedIndex > 0)
        {
            writer.UInt64((ulong)appliedIndex);
        }

        return writer.Finish();
    }

    /// <summary>Decodes the message after the envelope. Returns null if the message is malformed.</summary>
    public static ForwardRequest? DecodeRequest(FrameEnvelope envelope, ref FrameReader reader)
    {
        uint count = reader.UInt32();
        if (
            count == 0
            || count > (uint)(reader.Remaining / CommandHeaderBytes)
            || (count > 1 && reader.Remaining > FrameBytes)
        )
        {
            return null;
        }

        long commandAndTraceBytes = reader.Remaining - (count * CommandHeaderBytes);
        ForwardedCommand[] commands = new ForwardedCommand[count];
        for (int i = 0; i < commands.Length; i++)
        {
            ulong id = reader.UInt64();
            uint timeoutMs = reader.UInt32();
            ReadOnlyMemory<byte> command = reader.Bytes(reader.UInt32());
            if (command.IsEmpty || command.Length > MaxCommandBytes)
            {
                return null;
            }

            commands[i] = new ForwardedCommand(
                id,
                timeoutMs & ~RecordsOriginBit,
                command,
                RecordsOrigin: (timeoutMs & RecordsOriginBit) != 0
            );
        }

        // The rest of the frame holds trace contexts.
        long commandBytes = commandAndTraceBytes - reader.Remaining;
        Dictionary<ulong, ActivityContext>? traces = null;
        while (reader.Remaining > 0)
        {
            uint position = reader.UInt32();
            ReadOnlySpan<byte> traceId = reader.Bytes(TraceIdBytes).Span;
            ReadOnlySpan<byte> spanId = reader.Bytes(SpanIdBytes).Span;
            if (reader.IsBroken || position >= count)
            {
                return null;
            }

            traces ??= [];
            if (!traces.TryAdd(commands[position].Id, SampledContext(traceId, spanId)))
            {
                return null;
            }
        }

        return reader.IsComplete
            ? new ForwardRequest(envelope.From, envelope.To, envelope.Term, commands, commandBytes) { Traces = traces }
            : null;
    }

    /// <summary>Decodes the message after the envelope. Returns null if the message is malformed.</summary>
    public static ForwardResponse? DecodeResponse(FrameEnvelope envelope, ref FrameReader reader)
    {
        uint count = reader.UInt32();

        // The applied index may follow the results, and does not count towards FrameBytes.
        if (
            count == 0
            || count > (uint)(reader.Remaining / ResultHeaderBytes)
            || (count > 1 && reader.Remaining > FrameBytes + sizeof(long))
        )
        {
            return null;
        }

        ForwardedResult[] results = new ForwardedResult[count];
        for (int i = 0; i < results.Length; i++)
        {
            ulong id = reader.UInt64();
            ForwardOutcome outcome = (ForwardOutcome)reader.Byte();
            ReadOnlyMemory<byte> bytes = reader.Bytes(reader.UInt32());
            KvResult result = default;
            bool isValid =
                outcome == ForwardOutcome.Applied
                    ? KvResult.TryRead(bytes.Span, out result)
                    : outcome <= ForwardOutcome.LowOnMemory && bytes.IsEmpty;
            if (reader.IsBroken || !isValid)
            {
                return null;
            }

            results[i] = new ForwardedResult(id, outcome, result);
        }

        long appliedIndex = reader.Remaining > 0 ? reader.Number(min: 1) : 0;
        return reader.IsComplete
            ? new ForwardResponse(envelope.From, envelope.To, envelope.Term, results) { AppliedIndex = appliedIndex }
            : null;
    }

    /// <summary>Decodes the message after the envelope. Returns null if the message is malformed.</summary>
    public static ForwardStatusRequest? DecodeQuery(FrameEnvelope envelope, ref FrameReader reader)
    {
        uint count = reader.UInt32();
        if (count is 0 or > ForwardStatusRequest.MaxIds || count * sizeof(ulong) != (uint)reader.Remaining)
        {
            return null;
        }

        ulong[] ids = new ulong[count];
        for (int i = 0; i < ids.Length; i++)
        {
            ids[i] = reader.UInt64();
        }

        return new ForwardStatusRequest(envelope.From, envelope.To, envelope.Term, ids);
    }

    private static ActivityContext SampledContext(ReadOnlySpan<byte> traceId, ReadOnlySpan<byte> spanId) =>
        new(
            ActivityTraceId.CreateFromBytes(traceId),
            ActivitySpanId.CreateFromBytes(spanId),
            ActivityTraceFlags.Recorded,
            isRemote: true
        );
}
