using System.Buffers;
using System.IO.Pipelines;

namespace RaftStore.Client;

/// <summary>Splits a stream into lines of bytes. Disposal closes the stream.</summary>
internal sealed class LineReader(Stream stream) : IDisposable
{
    private readonly PipeReader _pipe = PipeReader.Create(stream, new(bufferSize: 64 << 10, minimumReadSize: 4 << 10));

    /// <summary>What has arrived after the last line.</summary>
    private ReadOnlySequence<byte> _rest;
    private bool _isAtEnd;

    /// <returns>The line without its line feed, valid until the next call; null at the end of the stream.</returns>
    public async ValueTask<ReadOnlyMemory<byte>?> ReadAsync()
    {
        SequencePosition? end = _rest.PositionOf((byte)'\n');
        while (end is null && !_isAtEnd)
        {
            long searchedBytes = _rest.Length;
            _pipe.AdvanceTo(_rest.Start, _rest.End);
            ReadResult read = await _pipe.ReadAsync().ConfigureAwait(false);
            _rest = read.Buffer;
            _isAtEnd = read.IsCompleted;
            end = _rest.Slice(searchedBytes).PositionOf((byte)'\n');
        }

        if (_rest.IsEmpty)
        {
            return null;
        }

        ReadOnlySequence<byte> line = _rest.Slice(_rest.Start, end ?? _rest.End);
        _rest = _rest.Slice(line.End).Slice(end is null ? 0 : 1);
        return line.IsSingleSegment ? line.First : line.ToArray();
    }

    public void Dispose() => _pipe.Complete();
}
