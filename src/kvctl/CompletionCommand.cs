using System.CommandLine.Completions;
using RaftStore.Kvctl.Sessions;
using RaftStore.Kvctl.Terminal;

namespace RaftStore.Kvctl;

/// <summary>
/// <c>completion SHELL</c>: prints a shell completion script. To get suggestions, the script runs <c>kvctl</c> with the
/// <see cref="Directive"/> constant as the first argument, and the text typed so far as the second.
/// </summary>
internal static class CompletionCommand
{
    /// <summary>The first argument of a completion request.</summary>
    public const string Directive = "[suggest]";

    private const string Bash = """
        _kvctl() {
          local word=${COMP_WORDS[COMP_CWORD]}
          mapfile -t COMPREPLY < <(compgen -W "$(kvctl "[suggest]" "${COMP_LINE:0:COMP_POINT}" 2>/dev/null)" -- "$word")
        }
        complete -o default -F _kvctl kvctl
        """;

    private const string Zsh = """
        _kvctl() {
          local -a words_found
          words_found=("${(@f)$(kvctl "[suggest]" "${BUFFER[1,CURSOR]}" 2>/dev/null)}")
          compadd -- $words_found || _files
        }
        compdef _kvctl kvctl
        """;

    private const string Fish = """
        complete -c kvctl -a '(kvctl "[suggest]" (commandline -cp) 2>/dev/null)'
        """;

    public static Command Create()
    {
        var shell = new TextArgument("SHELL", "bash, zsh or fish.");
        shell.AcceptOnlyFromAmong("bash", "zsh", "fish");
        var command = new Command("completion", "Prints a shell script that makes Tab complete kvctl's commands.")
        {
            shell,
        };
        command.SetAction(isWrite: false, (session, _) =>
        {
            string script = shell.GetValue(session) switch
            {
                "bash" => Bash,
                "zsh" => Zsh,
                _ => Fish,
            };
            session.Io.Write(script + "\n");
            return Task.FromResult(ExitCode.Ok);
        });
        return command;
    }

    /// <summary>Prints the completions, one per line.</summary>
    /// <param name="typed">The line up to the cursor, with the program's name.</param>
    public static void Suggest(RootCommand root, string typed, CommandIo io)
    {
        string rest = typed.Split(' ', 2) is [_, var arguments] ? arguments : "";
        foreach (CompletionItem item in root.Parse(rest).GetCompletions(rest.Length))
        {
            io.Write((item.InsertText ?? item.Label) + "\n");
        }
    }
}
