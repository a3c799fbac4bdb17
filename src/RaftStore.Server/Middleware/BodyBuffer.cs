using System.Net;

namespace RaftStore.Server.Middleware;

/// <summary>Buffers a request body. A body that arrives in a single read is copied once. A body that takes several reads is stored in pieces that are joined at
/// the end, so memory is allocated only as data arrives. The caller can reserve bytes at the start of the buffer, before the body. Reusable, but not
/// thread-safe.</summary>
internal sealed class BodyBuffer(RequestBodyBudget arriving) : IDisposable
{
    /// <summary>The size of each piece in which a body is buffered. A piece is small enough to stay off the large object heap.</summary>
    private const int PieceBytes = 64 << 10;

    private readonly List<byte[]> _pieces = [];
    private byte[] _whole = [];
    private int _prefixBytes;
    private int _length;

    /// <summary>The number of body bytes buffered so far.</summary>
    public int Length => _length;

    /// <summary>The bookkeeping for a body that has not arrived completely.</summary>
    public PendingRequestBody Arrival { get; } = new();

    /// <summary>The complete body; valid until <see cref="Dispose"/>.</summary>
    public ReadOnlyMemory<byte> Bytes => _whole.AsMemory(_prefixBytes, _length);

    /// <summary>The complete body with the writable prefix in front of it; valid until <see cref="Dispose"/>.</summary>
    public Memory<byte> WithPrefix => _whole.AsMemory(0, _prefixBytes + _length);

    /// <summary>Starts a body.</summary>
    /// <param name="prefixBytes">Free bytes to leave in front of the body.</param>
    /// <param name="reader">The source of the body.</param>
    /// <param name="client">The client's address.</param>
    public void Begin(int prefixBytes, PipeReader reader, IPAddress? client)
    {
        Arrival.Begin(reader, client);
        _prefixBytes = prefixBytes;
        _length = 0;
    }

    /// <summary>Appends bytes to the body.</summary>
    /// <param name="isLast">True if these are the last bytes of the body.</param>
    /// <returns>False if the memory budget for incomplete bodies is exhausted, in which case nothing is appended.</returns>
    public bool TryAppend(in ReadOnlySequence<byte> bytes, bool isLast)
    {
        if (!isLast || _pieces.Count > 0)
        {
            if (!TryKeep(bytes))
            {
                return false;
            }

            if (isLast)
            {
                Join();
            }

            return true;
        }

        _length = (int)bytes.Length;
        _whole = ArrayPool<byte>.Shared.Rent(_prefixBytes + _length);
        bytes.CopyTo(_whole.AsSpan(_prefixBytes));
        return true;
    }

    /// <summary>Frees all memory. May be called more than once.</summary>
    public void Dispose()
    {
        ForgetPieces();
        if (_whole.Length > 0)
        {
            ArrayPool<byte>.Shared.Return(_whole);
            _whole = [];
        }
    }

    private bool TryKeep(in ReadOnlySequence<byte> bytes)
    {
        int missingPieces = ((_length + (int)bytes.Length + PieceBytes - 1) / PieceBytes) - _pieces.Count;
        if (missingPieces > 0 && !arriving.TryReserve(Arrival, missingPieces * PieceBytes))
        {
            return false;
        }

        foreach (ReadOnlyMemory<byte> segment in bytes)
        {
            for (ReadOnlySpan<byte> rest = segment.Span; !rest.IsEmpty;)
            {
                int used = _length % PieceBytes;
                if (used == 0)
                {
                    _pieces.Add(ArrayPool<byte>.Shared.Rent(PieceBytes));
                }

                int count = Math.Min(rest.Length, PieceBytes - used);
                rest[..count].CopyTo(_pieces[^1].AsSpan(used));
                rest = rest[count..];
                _length += count;
            }
        }

        arriving.Advance(Arrival, _length);
        return true;
    }

    private void Join()
    {
        _whole = ArrayPool<byte>.Shared.Rent(_prefixBytes + _length);
        Span<byte> rest = _whole.AsSpan(_prefixBytes, _length);
        foreach (byte[] piece in _pieces)
        {
            int count = Math.Min(rest.Length, PieceBytes);
            piece.AsSpan(0, count).CopyTo(rest);
            rest = rest[count..];
        }

        ForgetPieces();
    }

    private void ForgetPieces()
    {
        if (_pieces.Count > 0)
        {
            _pieces.ForEach(piece => ArrayPool<byte>.Shared.Return(piece));
            _pieces.Clear();
        }

        arriving.Leave(Arrival);
    }
}
