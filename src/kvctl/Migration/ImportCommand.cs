using RaftStore.Kvctl.Sessions;
using RaftStore.Kvctl.Terminal;

namespace RaftStore.Kvctl.Migration;

/// <summary><c>kvctl import</c>: loads a file, or copies a running etcd.</summary>
internal static class ImportCommand
{
    private const string Description =
        "Imports keys and values from a file or a running etcd. Existing keys are replaced; others stay, unless you give --prune. A malformed file changes "
        + "nothing. Up to 128 changes and 4 MiB are applied atomically, as one revision. If a larger import stops halfway, run it again.\n\n"
        + "An import of ndjson into a store without keys, and every import from etcd, first raises the revision and compacts all history, so that migrated "
        + "clients read everything again. A file does not do that if the history has deleted keys where the file's keys go.";

    public static Command Create()
    {
        var file = new OptionalArgument("FILE", "The file. - reads it from standard input.");
        Option<string> format = FileFormat.CreateOption(
            "ndjson: a JSON object per line, with \"key\", \"value\" and \"encoding\" (utf8 or base64), as kvctl export writes it. json: one nested document "
            + "such as appsettings.json. consul: the output of consul kv export.",
            FileFormat.Ndjson, FileFormat.Json, FileFormat.Consul);
        TextOption prefix = SharedOptions.Text("--prefix", "P", "",
            "Put the file's keys under this prefix; a missing / is added. Keys of ndjson and consul files that already begin with it keep their names. "
            + "With --from-etcd: copy only the keys that begin with this.");
        var dryRun = new FlagOption("--dry-run", "Show the changes as a diff, and write nothing.");
        var prune = new FlagOption("--prune", "Delete the keys under --prefix that the file does not have. Keys with a lease stay.");
        var etcd = new TextOption("--from-etcd", "URL,…",
            "Instead of a file, copy a running etcd with its leases, users and roles, and follow its changes until you press Ctrl-C. Uses "
            + "ETCDCTL_CACERT, ETCDCTL_CERT, ETCDCTL_KEY, ETCDCTL_USER and ETCDCTL_PASSWORD.");
        var once = new FlagOption("--once", "Copy etcd and stop, instead of following it.");
        var delete = new FlagOption("--delete", "Delete keys that etcd does not have.");
        var yes = new YesOption();
        var command = new Command("import", Description) { file, format, prefix, dryRun, prune, etcd, once, delete, yes };
        command.SetAction(isWrite: true, (session, cancellationToken) =>
        {
            byte[] common = session.PrefixBytes(prefix.GetValue(session)!);
            string? addresses = etcd.GetValue(session);
            Option[] others = addresses is null ? [once, delete] : [format, dryRun, prune];
            if (Array.Find(others, option => session.Parsed.GetResult(option) is { Implicit: false }) is { } misplaced)
            {
                throw new UsageException($"{misplaced.Name} works only with {(addresses is null ? "--from-etcd" : "a FILE")}; see kvctl import --help");
            }

            return (file.GetValue(session), addresses) switch
            {
                ({ } path, null) => FileImportCommand.RunAsync(
                    session, new(path, session.Parsed.GetValue(format)!, common, dryRun.GetValue(session), prune.GetValue(session)), cancellationToken),
                (null, not null) => EtcdImportCommand.RunAsync(
                    session,
                    new(GlobalOptions.ParseEndpoints("--from-etcd", addresses), common, once.GetValue(session), delete.GetValue(session), yes),
                    cancellationToken),
                _ => throw new UsageException("give a FILE, or --from-etcd"),
            };
        });
        return command;
    }
}
