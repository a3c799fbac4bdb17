using System.CommandLine.Help;
using RaftStore.Kvctl.Admin;
using RaftStore.Kvctl.Auth;
using RaftStore.Kvctl.Backups;
using RaftStore.Kvctl.Bench;
using RaftStore.Kvctl.Chaos;
using RaftStore.Kvctl.Check;
using RaftStore.Kvctl.Contexts;
using RaftStore.Kvctl.Doctor;
using RaftStore.Kvctl.Help;
using RaftStore.Kvctl.History;
using RaftStore.Kvctl.Keys;
using RaftStore.Kvctl.Leases;
using RaftStore.Kvctl.LocalCluster;
using RaftStore.Kvctl.Locks;
using RaftStore.Kvctl.Migration;
using RaftStore.Kvctl.Sessions;
using RaftStore.Kvctl.Snapshots;
using RaftStore.Kvctl.Terminal;

namespace RaftStore.Kvctl;

/// <summary>Lists the commands, parses a command line and runs it.</summary>
internal static class CommandRunner
{
    /// <summary>
    /// How long an interrupted command may take to clean up. For example, <c>kvctl check</c> needs time to restart the
    /// nodes that it killed.
    /// </summary>
    private static readonly TimeSpan TerminationTimeout = TimeSpan.FromMinutes(1);

    /// <summary>
    /// Builds the command tree. <c>kvctl --help</c> lists the groups and their commands in this order.
    /// </summary>
    public static KvctlRootCommand CreateRoot(CommandIo io) =>
        new(io)
        {
            {
                "Keys",
                PutCommand.Create(),
                GetCommand.Create(),
                EditCommand.Create(),
                IncrCommand.Create(),
                DelCommand.Create(),
                ListCommand.Create(),
                WatchCommand.Create(),
                TxnCommand.Create()
            },
            {
                "Configuration",
                ImportCommand.Create(),
                CopyCommand.Create(),
                ExportCommand.Create(),
                ExecCommand.Create()
            },
            {
                "History and undo",
                LogCommand.Create(),
                LogCommand.CreateHistory(),
                DiffCommand.Create(),
                RevertCommand.CreateUndo(),
                RevertCommand.Create(),
                RetentionCommand.Create(),
                CompactCommand.Create()
            },
            {
                "Leases and locks",
                LeaseCommand.Create(),
                LockCommand.Create(),
                LocksCommand.Create(),
                LockCommand.CreateElect()
            },
            {
                "Cluster",
                StatusCommand.Create(),
                TopCommand.Create(),
                EventsCommand.Create(),
                DoctorCommand.Create(),
                MemberCommand.Create(),
                MemberCommand.CreateTransfer(),
                SettingsCommand.Create(),
                QuotaCommand.Create(),
                UpgradeCommand.Create(),
                DebugCommand.Create()
            },
            { "Backup", SnapshotCommand.Create(), BackupCommand.Create() },
            {
                "Security",
                AuthCommand.CreateLogin(),
                AuthCommand.CreateLogout(),
                AuthCommand.Create(),
                UserCommand.Create(),
                RoleCommand.Create(),
                TokenCommand.Create(),
                IssuerCommand.Create(),
                TlsCommand.Create()
            },
            {
                "Tests and tools",
                ClusterCommand.Create(RunAsync),
                ChaosCommand.Create(),
                BenchCommand.Create(),
                CheckCommand.Create(RunAsync),
                ContextCommand.Create(),
                CompletionCommand.Create(),
                CommandHelp.CreateOptions()
            },
        };

    /// <summary>Runs a command line and returns the exit code (see <see cref="ExitCode"/>).</summary>
    public static async Task<int> RunAsync(string[] args, CommandIo io, CancellationToken cancellationToken = default)
    {
        try
        {
            return await ParseAndRunAsync(args, io, cancellationToken);
        }
        catch (OutputException e) when (e.IsBrokenPipe)
        {
            // The reader has seen enough, as in "kvctl list | head".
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
        KvctlRootCommand root = CreateRoot(io);

        // This is how a shell's completion script asks for suggestions.
        if (args is [CompletionCommand.Directive, var typed])
        {
            CompletionCommand.Suggest(root, typed, io);
            return ExitCode.Ok;
        }

        ParseResult parsed = root.Parse(
            args is ["help", .. var topic] ? [.. topic, "--help"] : args,
            new ParserConfiguration
            {
                EnablePosixBundling = false,

                // Disable response files, so that a value that begins with '@' is not read as a file name.
                ResponseFileTokenReplacer = null,
            }
        );

        string? problem = LockCommand.FindAmbiguity(parsed) ?? ParseErrors.Of(parsed);
        if (problem is null && parsed.Action is HelpAction)
        {
            CommandHelp.Write(parsed.CommandResult.Command, io);
            return ExitCode.Ok;
        }

        problem ??= OptionScope.FindIgnored(parsed);
        if (problem is not null)
        {
            io.Note(problem);
            io.Say(
                $"Try: {(ParseErrors.IsBeforeCommand(parsed) ? "kvctl" : parsed.CommandResult.Command.FullName())} --help"
            );
            return ExitCode.Usage;
        }

        // kvctl edit handles signals itself, because a Ctrl-C in the editor is meant for the editor.
        bool handlesSignals = parsed.CommandResult.Command.Name == "edit";
        using var output = new StreamWriter(io.Output, new UTF8Encoding(false), leaveOpen: true);
        return await parsed.InvokeAsync(
            new InvocationConfiguration
            {
                Output = output,
                Error = io.Error,
                EnableDefaultExceptionHandler = false,
                ProcessTerminationTimeout = handlesSignals ? null : TerminationTimeout,
            },
            cancellationToken
        );
    }
}
