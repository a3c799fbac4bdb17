using RaftStore.Kvctl.Terminal;

namespace RaftStore.Kvctl.Tests.Terminal;

public sealed class OutputTests
{
    private const int NoSpace = 28;
    private const int BrokenPipe = 32;

    [Theory]
    [InlineData(BrokenPipe, 0, "")]
    [InlineData(NoSpace, 4, "kvctl: cannot write the output: No space left on device")]
    public async Task Help_OutputFails_PrintsAtMostOneLine(int error, int code, string said)
    {
        Requires.Linux("it uses Linux's error numbers");
        StringWriter errors = new();
        CommandIo io = new()
        {
            Input = Stream.Null,
            Output = new FailingOutput(error),
            Error = errors,
        };

        Assert.Equal((code, said), (await CommandRunner.RunAsync(["--help"], io), errors.ToString().TrimEnd()));
    }

    private sealed class FailingOutput(int error) : MemoryStream
    {
        public override void Write(byte[] buffer, int offset, int count) => throw new OutputException(error);

        public override void Write(ReadOnlySpan<byte> buffer) => throw new OutputException(error);
    }
}
