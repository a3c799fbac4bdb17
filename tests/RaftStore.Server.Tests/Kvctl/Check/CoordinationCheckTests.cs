using System.Text.Json;
using RaftStore.Kvctl.Tests.Fakes;

namespace RaftStore.Kvctl.Tests.Check;

public sealed class CoordinationCheckTests : IDisposable
{
    private static readonly string[] Violations =
    [
        "lease 1 had only some of its keys",
        "session 2 did not apply each write once",
        "lock token 9 came back",
    ];

    private readonly string _report = Path.Combine(Path.GetTempPath(), $"raftstore-check-{Guid.NewGuid():n}.html");
    private readonly TaskCompletionSource _allLiesTold = new(TaskCreationOptions.RunContinuationsAsynchronously);
    private readonly HashSet<string> _lies = [];
    private readonly HashSet<string> _revoked = [];
    private bool _isLockTaken;
    private int _fencedWrites;

    public void Dispose() => File.Delete(_report);

    [Fact]
    public async Task Check_BrokenRules_AreInTheTextAndThePage()
    {
        Shell.Ran ran = await RunAsync();

        foreach (string report in new[] { ran.Text, await File.ReadAllTextAsync(_report) })
        {
            Assert.All(
                [.. Violations, "a lease, a session, a lock or a quota broke a rule", "lock grants"],
                (string words) => Assert.Contains(words, report)
            );
        }

        Assert.Equal(["1", "2", "3"], _revoked.Order(StringComparer.Ordinal));
    }

    [Fact]
    public async Task Check_BrokenRules_AreInTheJson()
    {
        JsonElement json = JsonElement.Parse((await RunAsync("-o", "json")).Text);

        Assert.Equal("coordination-wrong", json.Text("verdict"));
        Assert.Equal(Violations, json.Items("violations").Select(one => one.Text("text")!.Split(':')[0]).Distinct());
        Assert.Equal(1, json.GetProperty("coordination").GetProperty("lockGrants").GetInt32());
    }

    /// <summary>Runs until the store has returned each wrong result, and expects exit code 6.</summary>
    private async Task<Shell.Ran> RunAsync(params string[] arguments)
    {
        using FaultyStore store = new(_ => false) { Intercept = Respond };
        using CancellationTokenSource interrupt = new();
        Task<Shell.Ran> running = Shell.RunAsync(
            [store.Endpoint],
            interrupt.Token,
            [
                "check",
                "--duration",
                "2m",
                "--request-timeout",
                "2m",
                "--clients",
                "1",
                "--rate",
                "500",
                "--seed",
                "1",
                "--report",
                _report,
                .. arguments,
            ]
        );
        await Task.WhenAny(Task.WhenAll(_allLiesTold.Task, store.Written), running);
        await interrupt.CancelAsync();
        Shell.Ran ran = await running;

        Assert.True(ran.Code == 6, ran.Error + ran.Text);
        return ran;
    }

    private Reply? Respond(ScriptedRequest request)
    {
        switch (request.Method, Uri.UnescapeDataString(request.Target).Split('/')[2..])
        {
            case ("POST", ["leases", ..]):
                return Reply.Json(200, """{"id":"1"}""");
            case ("POST", ["sessions"]):
                return Reply.Json(200, """{"id":"2"}""");
            case ("POST", ["locks", ..]) when !_isLockTaken:
                _isLockTaken = true;
                return Reply.Json(200, """{"token":9,"lease":"3"}""");
            case ("POST", ["txn"]) when request.BodyText.Contains("\"lease\""):
                return Reply.Json(200, "{}");
            case ("DELETE", ["leases", var id]):
                _revoked.Add(id);
                return Reply.Json(200, """{"revision":1,"deleted":0}""");
            case ("GET", [.., "lease", _, _]):
                return Lie("""{"items":[{}]}""");
            case ("PUT", [.., "session", _, _]):
                return Lie("""{"revision":5,"version":2}""");
            case ("PUT", _) when request.Headers.ContainsKey("RaftStore-Fence"):
                return ++_fencedWrites == 1
                    ? Reply.Problem(412, "fence-failed", "not-applied")
                    : Lie("""{"revision":10,"prev":null}""");
            default:
                return null;
        }
    }

    private Reply Lie(string body)
    {
        if (_lies.Add(body) && _lies.Count == Violations.Length)
        {
            _allLiesTold.SetResult();
        }

        return Reply.Json(200, body);
    }
}
