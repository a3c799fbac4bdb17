using System.CommandLine;
using RaftStore.Kvctl.Sessions;
using RaftStore.Kvctl.Terminal;
using RaftStore.Kvctl.Tests.Fakes;

namespace RaftStore.Kvctl.Tests.Sessions;

/// <summary>An option is honoured or refused, never ignored.</summary>
public sealed class OptionScopeTests : IDisposable
{
    private const string ClusterId = "00000000000000aa";

    /// <summary>Every global option, with a value that is not its default.</summary>
    private static readonly Dictionary<string, string> Values = new()
    {
        ["--endpoints"] = "SERVER",
        ["--context"] = "saved",
        ["--cluster-id"] = ClusterId,
        ["--timeout"] = "20ms",
        ["--cacert"] = "DIR/missing",
        ["--cert"] = "DIR/missing",
        ["--key"] = "DIR/missing",
        ["--user"] = "ada",
        ["--token-file"] = "DIR/token",
        ["--output"] = "json",
        ["--consistency"] = "stale",
    };

    private static readonly string[] Connection =
    [
        "--endpoints",
        "--context",
        "--cluster-id",
        "--timeout",
        "--cacert",
        "--cert",
        "--key",
        "--user",
        "--token-file",
    ];
    private static readonly string[] Talks = [.. Connection, "--output"];
    private static readonly string[] Reads = [.. Talks, "--consistency"];

    /// <summary>A valid line for every command, and the global options that it takes.</summary>
    private static readonly Dictionary<string, string[]> Taken = new()
    {
        ["get k"] = Reads,
        ["list"] = Reads,
        ["log"] = Reads,
        ["history k"] = Reads,
        ["diff --from 1"] = Reads,
        ["export"] = Reads,
        ["locks"] = Reads,
        ["settings"] = Reads,
        ["quota list"] = Reads,
        ["retention list"] = Reads,
        ["retention set p 1d"] = Talks,
        ["retention delete p"] = Talks,
        ["copy a b"] = Talks,
        ["exec --prefix p -- true"] = [.. Connection, "--consistency"],
        ["snapshot save DIR/new"] = Reads,
        ["check --report DIR/report"] = Reads,
        ["put k v"] = Talks,
        ["edit k"] = Talks,
        ["incr k"] = Talks,
        ["del k"] = Talks,
        ["watch k"] = Talks,
        ["txn DIR/json"] = Talks,
        ["undo 2"] = Talks,
        ["revert k --to 1"] = Talks,
        ["compact 2"] = Talks,
        ["lease grant 1m"] = Talks,
        ["lease keepalive 1"] = Talks,
        ["lease revoke 1"] = Talks,
        ["lease list"] = Talks,
        ["lease get 1"] = Talks,
        ["lock l"] = Talks,
        ["elect e v"] = Talks,
        ["status"] = Talks,
        ["top --count 1"] = Connection,
        ["events"] = Talks,
        ["doctor"] = Talks,
        ["member list"] = Talks,
        ["member add n --peer 127.0.0.1:1"] = Talks,
        ["member promote n"] = Talks,
        ["member update n --peer 127.0.0.1:1"] = Talks,
        ["member remove n"] = Talks,
        ["member retain a b"] = Talks,
        ["member replace n --peer 127.0.0.1:1"] = Talks,
        ["transfer"] = Talks,
        ["settings set readOnly=true"] = Talks,
        ["quota set p 1"] = Talks,
        ["quota delete p"] = Talks,
        ["upgrade finalize"] = Talks,
        ["debug bundle DIR/new"] = Talks,
        ["backup list"] = Talks,
        ["import DIR/line"] = Talks,
        ["auth status"] = Talks,
        ["auth enable"] = Talks,
        ["auth disable"] = Talks,
        ["auth export"] = Talks,
        ["auth apply DIR/json"] = Talks,
        ["user list"] = Talks,
        ["user add u"] = Talks,
        ["user password u"] = Talks,
        ["user roles u"] = Talks,
        ["user delete u"] = Talks,
        ["role list"] = Talks,
        ["role set r"] = Talks,
        ["role delete r"] = Talks,
        ["token list"] = Talks,
        ["token create t"] = Talks,
        ["token delete t"] = Talks,
        ["issuer list"] = Talks,
        ["issuer add i --issuer https://127.0.0.1:1 --audience a"] = Talks,
        ["issuer map i --claim /a=b --role r"] = Talks,
        ["issuer unmap i 1"] = Talks,
        ["issuer delete i"] = Talks,
        ["chaos partition 1 2"] = Talks,
        ["chaos isolate 1"] = Talks,
        ["chaos zone a"] = Talks,
        ["chaos oneway 1 2"] = Talks,
        ["chaos delay 1s"] = Talks,
        ["chaos stall 1"] = Talks,
        ["chaos skew 1 2"] = Talks,
        ["chaos heal"] = Talks,
        ["chaos status"] = Talks,
        ["bench put"] = Talks,
        ["login u"] = [.. Talks.Except(["--user", "--token-file"])],
        ["context add c"] = Connection,
        ["logout"] = [.. Connection.Except(["--user", "--token-file"])],
        ["snapshot inspect f"] = ["--output"],
        ["snapshot restore f --data d"] = ["--output"],
        ["backup list t"] = ["--output"],
        ["backup verify t"] = ["--output"],
        ["backup restore t --data d"] = ["--output"],
        ["context list"] = ["--output"],
        ["tls init d n"] = [],
        ["tls client d n"] = [],
        ["context use c"] = [],
        ["context remove c"] = [],
        ["completion bash"] = [],
        ["options"] = [],
        ["cluster up"] = [],
        ["cluster down"] = [],
        ["cluster status"] = [],
        ["cluster kill"] = [],
        ["cluster stop"] = [],
        ["cluster start"] = [],
        ["cluster pause"] = [],
        ["cluster resume"] = [],
        ["cluster partition"] = [],
        ["cluster isolate"] = [],
        ["cluster heal"] = [],
        ["cluster add"] = [],
        ["cluster remove"] = [],
        ["cluster replace"] = [],
        ["cluster logs"] = [],
        ["cluster wipe"] = [],
    };

    private readonly TempDirectory _directory = new();

    public static TheoryData<string> Lines => [.. Taken.Keys];

    public void Dispose() => _directory.Dispose();

    [Fact]
    public void Tables_HaveEveryCommandAndEveryGlobalOption()
    {
        KvctlRootCommand root = CreateRoot();

        Assert.Equal(
            Values.Keys.Order(),
            root.Options.Where(option => option.Action is null).Select(option => option.Name).Order()
        );
        Assert.Equal(
            Descendants(root)
                .Where(command => command.Action is not null)
                .Select(command => command.FullName())
                .Order(),
            Taken.Keys.Select(line => root.Parse(line).CommandResult.Command.FullName()).Distinct().Order()
        );

        static IEnumerable<Command> Descendants(Command command) =>
            command.Subcommands.SelectMany(child => Descendants(child).Append(child));
    }

    [Theory]
    [MemberData(nameof(Lines))]
    public async Task GlobalOption_OnEachCommand_HasAnEffectOrIsRefused(string line)
    {
        await File.WriteAllTextAsync(_directory.PathOf("json"), "{}");
        await File.WriteAllTextAsync(_directory.PathOf("line"), """{"key":"a","value":"1","encoding":"utf8"}""");
        await File.WriteAllTextAsync(_directory.PathOf("token"), "secret");
        foreach ((string option, string value) in Values)
        {
            string typed = $"{option} {value} {line}";
            bool isTaken = Taken[line].Contains(option);
            Assert.True(isTaken == OptionScope.FindIgnored(CreateRoot().Parse(typed)) is null, typed);
            if (!isTaken)
            {
                (await Shell.RunAsync(typed.Split(' '))).AssertReports(2, $"{option} does not apply");
            }
            else if (Taken[line].Contains("--endpoints"))
            {
                await AssertEffectAsync(option, typed);
            }
        }
    }

    [Theory]
    [InlineData("export -o text", "--output does not apply")]
    [InlineData("get k --user ada --token-file f", "either --user or --token-file")]
    [InlineData("list --count --limit 5", "--limit has no effect with --count")]
    [InlineData("bench put --reads 90", "--reads has no effect")]
    [InlineData("bench put --target etcd --user ada", "--user has no effect")]
    [InlineData("check --cluster-script f --chaos partition", "--cluster-script has no effect")]
    [InlineData("revert k --to 1 --key-file f", "--key-file has no effect without --from-backup")]
    [InlineData("role set app --readwrite app/", "write --readwrite 'app/*'")]
    [InlineData("role set app --read a --read app:", "write --read 'app:*'")]
    [InlineData("role set app --write /", "write --write '/*'")]
    public async Task Option_ThatWouldNotDoWhatItSays_IsRefused(string line, string message) =>
        (await Shell.RunAsync([ScriptedServer.RefusingEndpoint()], line.Split(' '))).AssertReports(2, message);

    [Fact]
    public async Task Variables_ThatACommandDoesNotUse_AreOnlyDefaults()
    {
        Dictionary<string, string> variables = new()
        {
            ["KVCTL_ENDPOINTS"] = "127.0.0.1:1",
            ["KVCTL_CACERT"] = _directory.PathOf("ca.crt"),
            ["KVCTL_TOKEN"] = "secret",
        };

        (
            await Shell.RunAsync(["tls", "init", _directory.FullName, "n1"], environment: variables.GetValueOrDefault)
        ).AssertOk();
    }

    private static KvctlRootCommand CreateRoot() =>
        CommandRunner.CreateRoot(
            new CommandIo
            {
                Input = Stream.Null,
                Output = Stream.Null,
                Error = TextWriter.Null,
            }
        );

    /// <summary>Runs a command against a node that denies everything, and looks for the option's effect.</summary>
    private async Task AssertEffectAsync(string option, string typed)
    {
        using ScriptedServer server = new(
            option == "--timeout" ? Reply.Silence : Reply.Problem(403, "forbidden", "not-applied")
        );
        Directory.CreateDirectory(_directory.PathOf("kvctl"));
        await File.WriteAllTextAsync(
            _directory.PathOf("kvctl/contexts.json"),
            $$"""
            {"contexts":{"saved":{"endpoints":"{{server.Endpoint}}"} },
             "tokens":{"{{server.Endpoint}}":"login","https://{{server.Endpoint.Authority}}/":"login"} }
            """
        );
        Dictionary<string, string> variables = new()
        {
            ["XDG_CONFIG_HOME"] = _directory.FullName,
            ["KVCTL_ENDPOINTS"] = option is "--endpoints" or "--context"
                ? $"{ScriptedServer.RefusingEndpoint()}"
                : server.Endpoint.Authority,
            ["KVCTL_TIMEOUT"] = "1h",
            ["KVCTL_PASSWORD"] = "secret",
            ["KVCTL_NEW_PASSWORD"] = "secret",
        };
        if (option == "--timeout" && WaitsForEver(typed))
        {
            return;
        }

        string[] words =
        [
            .. typed
                .Split(' ')
                .Select(word => word.Replace("DIR", _directory.FullName).Replace("SERVER", $"{server.Endpoint}")),
        ];
        Shell.Ran ran = await Shell
            .RunAsync(words, environment: variables.GetValueOrDefault)
            .WaitAsync(Eventually.Deadline);

        bool hasEffect = option switch
        {
            "--context" when typed.Contains("context add") => ran.Code == 2,
            "--endpoints" or "--context" => server.Requests.Count > 0,

            // A command that starts with the nodes' status compares their ids itself.
            "--cluster-id" => server.Requests.Any(request =>
                request.Target == "/v1/status" || request.Headers.Values.Contains(ClusterId)
            ),

            // Without the option, the command would wait for an hour.
            "--timeout" => ran.Code != 2,
            "--cacert" or "--cert" or "--key" => ran.Code == 2 && ran.Error.Contains(option),
            "--user" => Sent("Basic YWRhOnNlY3JldA=="),
            "--token-file" => Sent("Bearer secret"),
            "--output" => ran.Error.Contains("\"status\":403"),

            // A check first needs a leader. NodeConnectionTests covers its reads.
            "--consistency" => typed.Contains("check")
                || server.Requests.Any(request => request.Target.Contains("consistency=stale")),
            _ => false,
        };
        Assert.True(hasEffect, $"{typed}: exit code {ran.Code}, {ran.Error}");

        bool Sent(string authorization) =>
            server.Requests.Any(request => request.Headers.Values.Contains(authorization));
    }

    /// <summary>These commands repeat a request that times out.</summary>
    private static bool WaitsForEver(string typed) =>
        typed.Split(' ')[2..] is ["watch" or "lock" or "elect", ..] or ["lease", "keepalive", _];
}
