using RaftStore.Client;
using RaftStore.Kvctl.Keys;
using RaftStore.Kvctl.Sessions;
using RaftStore.Kvctl.Terminal;

namespace RaftStore.Kvctl.Migration;

/// <summary><c>kvctl export [PREFIX]</c>: keys and values as lines of JSON, for <c>import</c>.</summary>
internal static class ExportCommand
{
    private const long ProgressPeriodMs = 2000;

    public static Command Create()
    {
        var prefix = new Argument<string>("PREFIX")
        {
            Description = "Export the keys that begin with this. Default: all.",
            Arity = ArgumentArity.ZeroOrOne,
            DefaultValueFactory = _ => "",
        };
        var command = new Command(
            "export",
            "Writes keys and values to standard output, a JSON object a line, all as of one revision. kvctl import reads them, also into another cluster. "
            + "Leases and old versions are left out; for a full backup, see snapshot save.\n\nExample: kvctl export config/ > config.ndjson")
        { prefix };
        command.SetAction(isWrite: false, async (session, cancellationToken) =>
        {
            KeyRange range = KeyRange.Prefix(session.PrefixBytes(session.Parsed.GetValue(prefix)!));
            long keys = 0;
            long nextProgressMs = Environment.TickCount64 + ProgressPeriodMs;
            IAsyncEnumerable<ListPage> pages = session.Client.ListPagesAsync(range, new ListOptions { Consistency = session.Consistency }, cancellationToken);
            await foreach (StoreEntry item in pages.SelectMany(page => page.Entries))
            {
                session.Io.Output.Write(Encoding.UTF8.GetBytes(Json.Line(PairOutput.Of(item), KeysJson.Default.PairOutput)));
                keys++;
                if (Environment.TickCount64 >= nextProgressMs)
                {
                    session.Note($"exported {TextFormat.Count(keys, "key")} so far");
                    nextProgressMs = Environment.TickCount64 + ProgressPeriodMs;
                }
            }

            session.Note($"exported {TextFormat.Count(keys, "key")}");
            return ExitCode.Ok;
        });
        return command;
    }
}
