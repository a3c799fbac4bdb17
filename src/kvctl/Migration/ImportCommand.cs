using RaftStore.Kvctl.Sessions;

namespace RaftStore.Kvctl.Migration;

/// <summary><c>kvctl import</c>: loads a file.</summary>
internal static class ImportCommand
{
    private const string Description =
        "Imports keys and values from a file. Existing keys are replaced; others stay, unless you give --prune. A malformed file changes nothing. Up to 128 "
        + "changes and 4 MiB are applied atomically, as one revision. If a larger import stops halfway, run it again.\n\n"
        + "An import of ndjson into a store without keys first raises the revision and compacts all history, so that migrated clients read everything "
        + "again. It does not do that if the history has deleted keys where the file's keys go.";

    public static Command Create()
    {
        var file = new TextArgument("FILE", "The file. - reads it from standard input.");
        Option<string> format = FileFormat.CreateOption(
            "ndjson: a JSON object per line, with \"key\", \"value\" and \"encoding\" (utf8 or base64), as kvctl export writes it. json: one nested document "
            + "such as appsettings.json. consul: the output of consul kv export.",
            FileFormat.Ndjson, FileFormat.Json, FileFormat.Consul);
        TextOption prefix = SharedOptions.Text("--prefix", "P", "",
            "Put the file's keys under this prefix; a missing / is added. Keys of ndjson and consul files that already begin with it keep their names.");
        var dryRun = new FlagOption("--dry-run", "Show the changes as a diff, and write nothing.");
        var prune = new FlagOption("--prune", "Delete the keys under --prefix that the file does not have. Keys with a lease stay.");
        var command = new Command("import", Description) { file, format, prefix, dryRun, prune };
        command.SetAction(isWrite: true, (session, cancellationToken) =>
        {
            byte[] common = session.PrefixBytes(prefix.GetValue(session)!);
            string path = file.GetValue(session);
            FileImportOptions options = new(path, session.Parsed.GetValue(format)!, common, dryRun.GetValue(session), prune.GetValue(session));
            return FileImportCommand.RunAsync(session, options, cancellationToken);
        });
        return command;
    }
}
