using System.ComponentModel;
using RaftStore.Contracts;

namespace RaftStore.Kvctl.Terminal;

/// <summary>
/// The process's standard output. Unlike the console's stream, this stream reports a broken pipe, as in
/// <c>kvctl watch … | head</c>.
/// </summary>
internal sealed partial class StandardOutput() : SequentialStream(FileAccess.Write)
{
    private const int File = 1;
    private const int Interrupted = 4;
    private const int TryAgain = 11;

    /// <summary>
    /// Opens standard output. On systems other than Linux, returns the console's stream, which ignores a broken pipe.
    /// </summary>
    public static Stream Open() => OperatingSystem.IsLinux() ? new StandardOutput() : Console.OpenStandardOutput();

    /// <summary>On Linux, the token is cancelled once the reader has gone, even if nothing is written.</summary>
    public static CancellationToken Watch()
    {
        CancellationTokenSource gone = new();
        if (OperatingSystem.IsLinux())
        {
            new Thread(() =>
            {
                // This is a struct pollfd that asks for no events, so only an error or a hang-up ends the wait.
                while (Poll([File, 0], count: 1, timeoutMs: -1) < 0) { }

                gone.Cancel();
            })
            {
                IsBackground = true,
            }.Start();
        }

        return gone.Token;
    }

    /// <inheritdoc/>
    /// <exception cref="OutputException">Standard output cannot be written.</exception>
    public override void Write(ReadOnlySpan<byte> buffer)
    {
        while (!buffer.IsEmpty)
        {
            nint written = WriteFile(File, buffer, (nuint)buffer.Length);
            if (written >= 0)
            {
                buffer = buffer[(int)written..];
                continue;
            }

            int error = Marshal.GetLastPInvokeError();
            if (error == TryAgain)
            {
                // Another program has made a shared terminal or pipe non-blocking, and its buffer is full.
                Thread.Sleep(1);
            }
            else if (error != Interrupted)
            {
                throw new OutputException(error);
            }
        }
    }

    [LibraryImport("libc", EntryPoint = "poll")]
    private static partial int Poll(Span<int> request, nuint count, int timeoutMs);

    [LibraryImport("libc", EntryPoint = "write", SetLastError = true)]
    private static partial nint WriteFile(int file, ReadOnlySpan<byte> bytes, nuint count);
}

/// <summary>The standard output, or an <see cref="OutputPipe"/>, cannot be written.</summary>
internal sealed class OutputException(string message) : Exception(message)
{
    private const int BrokenPipe = 32;

    /// <param name="error">The errno.</param>
    public OutputException(int error)
        : this($"cannot write the output: {new Win32Exception(error).Message}") => IsBrokenPipe = error == BrokenPipe;

    /// <summary>True if the reader has closed the pipe, which is not an error.</summary>
    public bool IsBrokenPipe { get; }
}
