using System.ComponentModel;
using System.Diagnostics;
using RaftStore.Client;
using RaftStore.Kvctl.Locks;
using RaftStore.Kvctl.Sessions;
using RaftStore.Kvctl.Terminal;

namespace RaftStore.Kvctl.Migration;

/// <summary>
/// <c>kvctl exec --prefix P -- COMMAND</c>: starts a program with a prefix's settings as its variables.
/// </summary>
internal static class ExecCommand
{
    public static Command Create()
    {
        var program = new Argument<string[]>("COMMAND")
        {
            Description = "The program and its arguments.",
            Arity = ArgumentArity.OneOrMore,
        };
        var prefix = new TextOption("--prefix", "P", "The settings; a missing / is added.") { Required = true };
        Option<string[]> allow = SharedOptions.Repeatable(
            "--allow",
            "NAME",
            "Set this variable although it is set already, or begins with LD_ or DYLD_."
        );
        var command = new Command(
            "exec",
            "Runs a command with the keys of a prefix as environment variables. Limits/Max becomes Limits__Max, and all values are of one revision. "
                + "COMMAND gets the signals, and its exit code is returned, or 127 if it cannot be run."
        )
        {
            program,
            prefix,
            allow,
        };
        command.SetAction(isWrite: false, async (session, cancellationToken) =>
        {
            ProcessStartInfo start = ChildProcess.Describe(session.Parsed.GetValue(program)!);
            byte[] folder = FileFormat.AsFolder(session, session.PrefixBytes(prefix.GetValue(session)!));
            List<StoreEntry> entries = await session
                .Client.ListPagesAsync(
                    KeyRange.Prefix(folder),
                    new() { Consistency = session.Consistency },
                    cancellationToken
                )
                .SelectMany(page => page.Entries)
                .ToListAsync(cancellationToken);
            session.Warn(entries is [] ? [$"there are no keys under '{TerminalEscaper.Line(folder)}'"] : []);
            foreach ((string name, string value) in EnvFormat.ToVariables(entries, folder.Length))
            {
                bool isProtected =
                    start.Environment.ContainsKey(name) || name.StartsWith("LD_") || name.StartsWith("DYLD_");
                if (isProtected && !session.Parsed.GetValue(allow)!.Contains(name))
                {
                    throw new UsageException(
                        $"the variable {TerminalEscaper.Line(name)} is set already, or controls the loader. To set it, add --allow {ShellSyntax.Word(name)}"
                    );
                }

                start.Environment[name] = value;
            }

            try
            {
                cancellationToken.ThrowIfCancellationRequested();
                if (session.Io.OwnsProcess && !OperatingSystem.IsWindows())
                {
                    ChildProcess.ReplaceThisProcess(start);
                }

                return (await ChildProcess.RunAsync(start, cancellationToken, lost: CancellationToken.None))!.Value;
            }
            catch (Win32Exception failure)
            {
                return ChildProcess.ReportCannotRun(session, start.FileName, failure);
            }
        });
        return command;
    }
}
