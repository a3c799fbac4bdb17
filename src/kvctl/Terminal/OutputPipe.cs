using RaftStore.Contracts;
using RaftStore.Storage.Files;

namespace RaftStore.Kvctl.Terminal;

/// <summary>
/// Standard output or a pipe, named in place of a file to write. Unlike with a listing, a reader that leaves early is
/// an error: its copy is useless.
/// </summary>
internal sealed class OutputPipe : SequentialStream
{
    private readonly Stream _stream;

    private OutputPipe(Stream stream, string name, bool isStandardOutput)
        : base(FileAccess.Write)
    {
        _stream = stream;
        Name = name;
        IsStandardOutput = isStandardOutput;
    }

    /// <summary>The name for messages.</summary>
    public string Name { get; }

    public bool IsStandardOutput { get; }

    /// <summary>Opens standard output, or a pipe once it has a reader.</summary>
    /// <returns>Null if the path names neither.</returns>
    /// <exception cref="UsageException">The output is a terminal, or the pipe cannot be opened.</exception>
    public static async Task<OutputPipe?> OpenAsync(CommandIo io, string path, CancellationToken cancellationToken)
    {
        if (StandardStreams.IsOutput(path))
        {
            if (io.IsOutputTerminal)
            {
                throw new UsageException(
                    "standard output is a terminal; redirect it, or name a file. With kubectl exec or docker exec, leave out -t"
                );
            }

            return new OutputPipe(io.Output, "standard output", isStandardOutput: true);
        }

        if (Inode.At(path) is not { IsPipe: true })
        {
            return null;
        }

        try
        {
            // Opening blocks until the pipe has a reader, and cannot be cancelled. So it runs on another thread, and
            // only the wait for it is cancelled.
            Task<FileStream> opening = Task.Run(
                () => new FileStream(path, FileMode.Open, FileAccess.Write, FileShare.ReadWrite, bufferSize: 0),
                cancellationToken
            );
            FileStream pipe = await opening.WaitAsync(cancellationToken);
            return new OutputPipe(pipe, path, isStandardOutput: false);
        }
        catch (Exception e) when (e is IOException or UnauthorizedAccessException)
        {
            throw new UsageException($"'{path}' cannot be written: {FileErrors.Of(path, e)}");
        }
    }

    /// <summary>
    /// Writes. If this is cancelled, the write may still go on, so the caller must not use the buffer again.
    /// </summary>
    /// <exception cref="OutputException">The write failed.</exception>
    public override async ValueTask WriteAsync(
        ReadOnlyMemory<byte> buffer,
        CancellationToken cancellationToken = default
    )
    {
        try
        {
            await Task.Run(() => _stream.Write(buffer.Span), cancellationToken).WaitAsync(cancellationToken);
        }
        catch (Exception e) when (e is IOException or OutputException)
        {
            throw new OutputException($"what was written to {Name} is incomplete: {e.Message}");
        }
    }

    protected override void Dispose(bool disposing)
    {
        if (!IsStandardOutput)
        {
            _stream.Dispose();
        }

        base.Dispose(disposing);
    }
}
