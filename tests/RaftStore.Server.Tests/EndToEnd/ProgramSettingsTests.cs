namespace RaftStore.EndToEnd.Tests;

/// <summary>Shell scripts use <c>kvctl exec</c>, <c>watch</c> and <c>get --wait</c>, on real processes.</summary>
[Trait("Category", "Processes")]
public sealed class ProgramSettingsTests
{
    [Fact]
    public Task Exec_Command_GetsValuesAsTextAndSignals() =>
        RunAsync(
            """
            kvctl put app/Limits/Max '$(touch pwned); `x` '\''q' >/dev/null
            kvctl exec --prefix app/ -- printenv Limits__Max
            kvctl export app/ --format env >app.env 2>/dev/null
            (. ./app.env; echo "$Limits__Max")
            test ! -e pwned
            kvctl exec --prefix app/ -- sh -c 'exit 42' || echo $?
            kvctl exec --prefix app/ -- no-such-program 2>/dev/null || echo $?
            # Under nohup, SIGHUP would be ignored, and sh cannot trap such a signal.
            env --default-signal=HUP kvctl exec --prefix app/ -- sh -c 'trap "exit 7" HUP; touch up; while :; do sleep 0.1; done' &
            until [ -e up ]; do sleep 0.1; done
            kill -HUP $!
            wait $! || echo $?
            for name in LD_BIND_NOW HOME; do
              kvctl put $name/$name 1 >/dev/null
              HOME=/ kvctl exec --prefix $name/ -- true 2>/dev/null || echo $?
              HOME=/ kvctl exec --prefix $name/ --allow $name -- printenv $name
            done
            """,
            "$(touch pwned); `x` 'q\n$(touch pwned); `x` 'q\n42\n127\n7\n2\n1\n2\n1"
        );

    [Fact]
    public Task Watch_ChangesDuringARun_CauseOneMoreRun() =>
        RunAsync(
            """
            kvctl watch --prefix app/ --from-revision 2 -- sh -c 'mkdir busy || echo overlap >>runs; echo $KVCTL_REVISION >>runs
              until [ -e go ]; do sleep 0.1; done; rmdir busy; exit 1' 2>/dev/null &
            kvctl put app/a 1 >/dev/null
            until [ -s runs ]; do sleep 0.1; done
            for value in 2 3 4; do kvctl put app/a $value >/dev/null; done
            touch go
            until grep -q 5 runs; do sleep 0.1; done
            kill $!
            wait $!
            grep -v 4 runs
            """,
            "2\n5"
        );

    [Fact]
    public Task Watch_ReaderHasGoneOrHistoryIsLost_DoesNotHang() =>
        RunAsync(
            """
            kvctl put a 1 >/dev/null
            kvctl watch a --from-revision 2 | head -1
            kvctl put a 2 >/dev/null; kvctl put a 3 >/dev/null; kvctl compact 4 >/dev/null 2>&1
            kvctl watch a --from-revision 2 -- printenv KVCTL_REVISION 2>/dev/null | head -1
            """,
            "2\tput\ta\t1\n4"
        );

    [Fact]
    public Task Preview_ReaderLeavesEarly_StillReportsDrift() =>
        RunAsync(
            """
            seq -f 'S%g=1' 10000 >many.env
            kvctl import many.env --prefix app/ --dry-run --exit-code 2>/dev/null | head -1
            echo "${PIPESTATUS[0]}"
            """,
            "--- /dev/null\n3"
        );

    [Fact]
    public Task Get_Wait_PrintsTheKeyOnceItExists() =>
        RunAsync(
            """
            kvctl get late --wait 200ms 2>/dev/null || echo $?
            kvctl get late --wait 200ms --endpoints http://127.0.0.1:1 2>/dev/null || echo $?
            kvctl get late --wait 5m &
            sleep 2
            kvctl put late here >/dev/null
            wait $!
            """,
            "1\n4\nhere"
        );

    private static async Task RunAsync(string script, string printed)
    {
        Requires.Linux("the scripts need its signals");
        using LoopbackCluster cluster = await LoopbackCluster.StartAsync(1);
        await GuideShell.FollowAsync(
            GuideShell.Example(script, printed),
            $"export KVCTL_ENDPOINTS=http://localhost:{cluster.Nodes[0].ClientPort}; trap 'kill $(jobs -p) 2>/dev/null' EXIT"
        );
    }
}
