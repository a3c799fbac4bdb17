using System.Text;
using RaftStore.Kvctl.Terminal;

namespace RaftStore.Kvctl.Tests.Fakes;

/// <summary>Runs a command line in this process, with its input and output in memory.</summary>
internal static class Shell
{
    public sealed record Ran(int Code, byte[] Output, string Error)
    {
        public string Text => Encoding.UTF8.GetString(Output);

        public void AssertOk() => Assert.True(Code == 0, Error + Text);

        /// <summary>Checks the exit code and all of standard output.</summary>
        public void AssertExit(int code, string text) => Assert.Equal((code, text), (Code, Text));

        /// <summary>Checks the exit code and all of both outputs.</summary>
        public void AssertExit(int code, string text, string error) =>
            Assert.Equal((code, text, error), (Code, Text, Error));

        /// <summary>Checks the exit code, and that standard error contains a phrase.</summary>
        public void AssertReports(int code, string phrase)
        {
            Assert.Equal(code, Code);
            Assert.Contains(phrase, Error);
        }
    }

    public static Task<Ran> RunAsync(ScriptedServer server, params string[] args) => RunAsync([server.Endpoint], args);

    public static Task<Ran> RunAsync(Uri[] endpoints, params string[] args) =>
        RunAsync([.. args, .. Endpoints(args, endpoints)], [], isTerminal: false, LongTimeout);

    public static Task<Ran> RunAsync(Uri[] endpoints, CancellationToken interrupt, params string[] args) =>
        RunAsync([.. args, .. Endpoints(args, endpoints)], [], isTerminal: false, LongTimeout, interrupt);

    /// <summary>Interrupts it as soon as a line of its standard error contains a text.</summary>
    public static async Task<Ran> RunUntilAsync(Uri[] endpoints, string said, params string[] args)
    {
        using var interrupt = new CancellationTokenSource();
        return await RunAsync(
            [.. args, .. Endpoints(args, endpoints)],
            [],
            isTerminal: false,
            LongTimeout,
            new InterruptingWriter(said, interrupt),
            interrupt.Token
        );
    }

    public static Task<Ran> RunAsync(
        string[] args,
        byte[]? input = null,
        bool isTerminal = false,
        Func<string, string?>? environment = null,
        CancellationToken interrupt = default
    ) => RunAsync(args, input ?? [], isTerminal, environment ?? (_ => null), new StringWriter(), interrupt);

    private static async Task<Ran> RunAsync(
        string[] args,
        byte[] input,
        bool isTerminal,
        Func<string, string?> environment,
        StringWriter error,
        CancellationToken interrupt
    )
    {
        var output = new MemoryStream();
        error.NewLine = "\n";
        int code = await CommandRunner.RunAsync(
            args,
            new CommandIo
            {
                Input = new MemoryStream(input),
                Output = output,
                Error = error,
                IsOutputTerminal = isTerminal,
                ReadSecret = isTerminal && input.Length > 0 ? () => "" : null,
                ErrorWidth = () => isTerminal ? 80 : null,
                Environment = environment,
            },
            interrupt
        );
        return new Ran(code, output.ToArray(), error.ToString());
    }

    /// <summary>
    /// The default timeout leaves one second to connect, which a busy machine can miss. A test of timeouts passes
    /// <c>--timeout</c>.
    /// </summary>
    private static string? LongTimeout(string variable) => variable == "KVCTL_TIMEOUT" ? "80s" : null;

    /// <summary>
    /// The option must come before a lone <c>--</c>, so a test that has one passes the endpoints in the environment.
    /// </summary>
    private static string[] Endpoints(string[] args, Uri[] endpoints) =>
        args.Contains("--")
            ? throw new ArgumentException("use the environment")
            : ["--endpoints", string.Join(',', endpoints.Select(endpoint => endpoint.ToString()))];
}
