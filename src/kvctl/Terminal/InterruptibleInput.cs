using RaftStore.Contracts;

namespace RaftStore.Kvctl.Terminal;

/// <summary>
/// Wraps standard input to make reads cancellable. The console's own stream does not support cancellation.
/// </summary>
internal sealed class InterruptibleInput(Stream input) : SequentialStream(FileAccess.Read)
{
    public override int Read(Span<byte> buffer) => input.Read(buffer);

    public override async ValueTask<int> ReadAsync(Memory<byte> buffer, CancellationToken cancellationToken = default)
    {
        // A cancelled read may still complete later, so it must not use the caller's buffer.
        byte[] own = new byte[buffer.Length];
        int count = await Task.Run(() => input.Read(own), CancellationToken.None).WaitAsync(cancellationToken);
        own.AsMemory(0, count).CopyTo(buffer);
        return count;
    }
}
