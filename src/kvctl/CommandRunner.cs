using System.CommandLine;
using System.Text;
using RaftStore.Client;
using RaftStore.Kvctl.Admin;
using RaftStore.Kvctl.Auth;
using RaftStore.Kvctl.Bench;
using RaftStore.Kvctl.Chaos;
using RaftStore.Kvctl.Check;
using RaftStore.Kvctl.Contexts;
using RaftStore.Kvctl.Keys;
using RaftStore.Kvctl.Leases;
using RaftStore.Kvctl.Locks;
using RaftStore.Kvctl.Migration;
using RaftStore.Kvctl.Sessions;
using RaftStore.Kvctl.Sim;
using RaftStore.Kvctl.Snapshots;
using RaftStore.Kvctl.Terminal;

namespace RaftStore.Kvctl;

/// <summary>Runs a command line. The only place that turns a failure into a line and an exit code.</summary>
internal static class CommandRunner
{
    /// <summary>How long an interrupted command may take to clean up: <c>check</c> restarts the nodes that it killed.</summary>
    private static readonly TimeSpan TerminationTimeout = TimeSpan.FromMinutes(1);

    /// <summary>Runs and returns the exit code (see <see cref="ExitCode"/>).</summary>
    public static async Task<int> RunAsync(string[] args, CommandIo io, CancellationToken cancellationToken = default)
    {
        try
        {
            return await ParseAndRunAsync(args, io, cancellationToken);
        }
        catch (OutputException e) when (e.IsUnwanted)
        {
            return ExitCode.Ok;
        }
        catch (OutputException e)
        {
            io.Note(e.Message);
            return ExitCode.Unavailable;
        }
    }

    private static async Task<int> ParseAndRunAsync(string[] args, CommandIo io, CancellationToken cancellationToken)
    {
        var options = new GlobalOptions();
        RootCommand root = BuildRoot(options, io);
        if (args is [CompletionCommand.Directive, var typed])
        {
            CompletionCommand.Suggest(root, typed, io);
            return ExitCode.Ok;
        }

        ParseResult parsed = root.Parse(args is ["help", .. var topic] ? [.. topic, "--help"] : args, new ParserConfiguration
        {
            EnablePosixBundling = false,

            // Without this, a value that begins with '@' would be read as a file name.
            ResponseFileTokenReplacer = null,
        });

        if (ParseProblem.Of(parsed) is { } problem)
        {
            io.Note(problem);
            io.Say($"Try: {(ParseProblem.IsBeforeCommand(parsed) ? "kvctl" : CommandPath(parsed))} --help");
            return ExitCode.Usage;
        }

        using var output = new StreamWriter(io.Output, new UTF8Encoding(false), leaveOpen: true);
        return await parsed.InvokeAsync(
            new InvocationConfiguration
            {
                Output = output,
                Error = io.Error,
                EnableDefaultExceptionHandler = false,
                ProcessTerminationTimeout = TerminationTimeout
            },
            cancellationToken);
    }

    /// <summary>Gives a command its action, and turns its exceptions into a message and an exit code.</summary>
    /// <param name="command">The command.</param>
    /// <param name="isWrite">Whether an interrupted command may have changed the store.</param>
    /// <param name="options">The global options.</param>
    /// <param name="io">Where it reads and writes.</param>
    /// <param name="run">What it does.</param>
    public static void SetAction(Command command, bool isWrite, GlobalOptions options, CommandIo io, Func<Session, CancellationToken, Task<int>> run) =>
        command.SetAction(async (parsed, cancellationToken) =>
        {
            Session? session = null;
            try
            {
                session = new Session(parsed, options, io);
                return await run(session, cancellationToken);
            }
            catch (UsageException e)
            {
                io.Note(e.Message);
                return ExitCode.Usage;
            }
            catch (RaftStoreException e)
            {
                return Failures.Report(io, session?.IsJson == true, PathOf(command), e);
            }
            catch (OperationCanceledException)
            {
                bool mayBeApplied = isWrite && session?.HasClient == true;
                io.Say(mayBeApplied ? "kvctl: interrupted; the write may have been applied" : "kvctl: interrupted");
                return mayBeApplied ? ExitCode.Unknown : ExitCode.Unavailable;
            }
            finally
            {
                session?.Dispose();
            }
        });

    private static RootCommand BuildRoot(GlobalOptions options, CommandIo io)
    {
        var root = new RootCommand("Reads, writes and manages a RaftStore cluster.\n\n"
            + "Exit codes: 0 ok, 1 not found, 2 wrong usage, 3 condition failed, 4 unavailable and not applied, 5 a write may have been applied, "
            + "6 a check failed, 7 not logged in or not permitted");
        root.Directives.Clear();
        options.AddTo(root);
        root.Subcommands.Add(PutCommand.Create(options, io));
        root.Subcommands.Add(GetCommand.Create(options, io));
        root.Subcommands.Add(DelCommand.Create(options, io));
        root.Subcommands.Add(ListCommand.Create(options, io));
        root.Subcommands.Add(HistoryCommand.Create(options, io));
        root.Subcommands.Add(TxnCommand.Create(options, io));
        root.Subcommands.Add(WatchCommand.Create(options, io));
        root.Subcommands.Add(LeaseCommand.Create(options, io));
        root.Subcommands.Add(LockCommand.Create(options, io));
        root.Subcommands.Add(LockCommand.CreateElect(options, io));
        root.Subcommands.Add(CompactCommand.Create(options, io));
        root.Subcommands.Add(StatusCommand.Create(options, io));
        root.Subcommands.Add(TopCommand.Create(options, io));
        root.Subcommands.Add(ExportCommand.Create(options, io));
        root.Subcommands.Add(ImportCommand.Create(options, io));
        root.Subcommands.Add(CompletionCommand.Create(options, io));
        root.Subcommands.Add(ContextCommand.Create(options, io));
        root.Subcommands.Add(AuthCommand.CreateLogin(options, io));
        root.Subcommands.Add(AuthCommand.CreateLogout(options, io));
        root.Subcommands.Add(AuthCommand.Create(options, io));
        root.Subcommands.Add(UserCommand.Create(options, io));
        root.Subcommands.Add(RoleCommand.Create(options, io));
        root.Subcommands.Add(TokenCommand.Create(options, io));
        root.Subcommands.Add(TlsCommand.Create(options, io));
        root.Subcommands.Add(SnapshotCommand.Create(options, io));
        root.Subcommands.Add(MemberCommand.Create(options, io));
        root.Subcommands.Add(MemberCommand.CreateTransfer(options, io));
        root.Subcommands.Add(SettingsCommand.Create(options, io));
        root.Subcommands.Add(ChaosCommand.Create(options, io));
        root.Subcommands.Add(BenchCommand.Create(options, io));
        root.Subcommands.Add(SimCommand.Create(options, io));
        root.Subcommands.Add(CheckCommand.Create(options, io));
        return root;
    }

    private static string CommandPath(ParseResult parsed) =>
        parsed.CommandResult.Command is RootCommand ? "kvctl" : "kvctl " + PathOf(parsed.CommandResult.Command);

    /// <summary>The full name of a command, such as <c>snapshot save</c>.</summary>
    private static string PathOf(Command command) =>
        command.Parents.OfType<Command>().FirstOrDefault() is { } parent and not RootCommand ? $"{PathOf(parent)} {command.Name}" : command.Name;
}
