using System.CommandLine.Help;
using RaftStore.Client;
using RaftStore.Kvctl.Terminal;

namespace RaftStore.Kvctl.Sessions;

/// <summary>
/// The root of the command tree. The root command holds what every <see cref="Session"/> needs: the global options and
/// the standard streams.
/// </summary>
internal sealed class KvctlRootCommand : RootCommand
{
    public KvctlRootCommand(CommandIo io)
        : base("Reads, writes and manages a RaftStore cluster.")
    {
        Io = io;
        Directives.Clear();

        // Remove the help aliases that begin with a slash, because keys and paths can begin with one too. If "/h" were
        // an alias for --help, "put /h 1" would print the help and exit with 0 instead of writing the key.
        HelpOption help = Options.OfType<HelpOption>().Single();
        help.Aliases.Remove("/h");
        help.Aliases.Remove("/?");
        GlobalOptions.AddTo(this);
    }

    public CommandIo Io { get; }

    public GlobalOptions GlobalOptions { get; } = new();

    /// <summary>The commands, as the help lists them.</summary>
    public List<(string Title, Command[] Commands)> Groups { get; } = [];

    /// <summary>Adds a group of commands.</summary>
    public void Add(string title, params Command[] commands)
    {
        Groups.Add((title, commands));
        Array.ForEach(commands, Subcommands.Add);
    }
}

/// <summary>Connects commands to sessions.</summary>
internal static class CommandExtensions
{
    /// <summary>
    /// Sets the command's action: the <paramref name="run"/> callback executes in a <see cref="Session"/> when the
    /// command is invoked. Exceptions become a message and an exit code.
    /// </summary>
    /// <param name="command">A subcommand, at any depth, of a <see cref="KvctlRootCommand"/>.</param>
    /// <param name="isWrite">
    /// True if the command writes to the store, so that an interruption leaves the outcome unknown.
    /// </param>
    /// <param name="run">Returns the exit code.</param>
    public static void SetAction(this Command command, bool isWrite, Func<Session, CancellationToken, Task<int>> run) =>
        command.SetAction(
            async (parsed, cancellationToken) =>
            {
                var root = (KvctlRootCommand)parsed.RootCommandResult.Command;
                Session? session = null;
                try
                {
                    session = new Session(parsed, root.GlobalOptions, root.Io);
                    return await run(session, cancellationToken);
                }
                catch (UsageException e)
                {
                    root.Io.Note(e.Message);
                    return ExitCode.Usage;
                }
                catch (RaftStoreException e)
                {
                    return RequestErrors.Report(
                        root.Io,
                        session?.IsJson == true,
                        command.FullName()["kvctl ".Length..],
                        e
                    );
                }
                catch (OperationCanceledException)
                {
                    bool mayBeApplied = isWrite && session?.HasClient == true;
                    root.Io.Say(
                        mayBeApplied ? "kvctl: interrupted; the write may have been applied" : "kvctl: interrupted"
                    );
                    return mayBeApplied ? ExitCode.Unknown : ExitCode.Unavailable;
                }
                finally
                {
                    session?.Dispose();
                }
            }
        );

    /// <summary>Adds options that also apply to all subcommands.</summary>
    public static void AddRecursive(this Command command, params Option[] options)
    {
        foreach (Option option in options)
        {
            option.Recursive = true;
            command.Add(option);
        }
    }

    /// <summary>The words that invoke a command, such as <c>kvctl snapshot save</c>.</summary>
    public static string FullName(this Command command) =>
        command.Parents.OfType<Command>().FirstOrDefault() is { } parent
            ? $"{parent.FullName()} {command.Name}"
            : "kvctl";
}
