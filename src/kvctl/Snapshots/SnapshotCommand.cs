using RaftStore.Kvctl.Sessions;

namespace RaftStore.Kvctl.Snapshots;

/// <summary>
/// <c>kvctl snapshot save</c>, <c>inspect</c> and <c>restore</c>: create and verify backups, and start new clusters
/// from them.
/// </summary>
internal static class SnapshotCommand
{
    private const string DefaultName = "n1";

    private const string FileHelp =
        "A snapshot of RaftStore or of etcd, or - for standard input. A stream is first copied into TMPDIR, and a zip or gzip file is unpacked there.";

    /// <summary>The server's default peer address.</summary>
    private const string DefaultPeer = "127.0.0.1:7500";

    public static Command Create() =>
        new("snapshot", "Saves the whole store to a file, or restores it from one.")
        {
            CreateSave(),
            CreateInspect(),
            CreateRestore(),
        };

    /// <summary>Adds the options that describe a restored cluster's only member.</summary>
    /// <returns>A function that reads the restore options from a parsed command line.</returns>
    public static Func<ParseResult, RestoreTarget> AddRestoreOptions(Command command)
    {
        var data = new TextOption("--data", "DIR", "The data directory to create. It must be empty or not exist.")
        {
            Required = true,
        };
        TextOption name = SharedOptions.Text(
            "--name",
            "NAME",
            DefaultName,
            "The name of the new cluster's only member."
        );
        TextOption peer = SharedOptions.Text(
            "--peer",
            "HOST:PORT",
            DefaultPeer,
            "The address that later members will dial."
        );
        var bump = new Option<long?>("--bump-revision")
        {
            Description = Node.Recovery.RestoredCluster.BumpHelp,
            HelpName = "N",
        };
        var keyFile = new TextOption(
            DataKeyFile.Option,
            "FILE",
            "Encrypts the new directory with the first key in this file. No plaintext is written."
        );
        Array.ForEach<Option>([data, keyFile, name, peer, bump], command.Add);
        return parsed => new RestoreTarget(
            parsed.GetValue(data)!,
            parsed.GetValue(name)!,
            parsed.GetValue(peer)!,
            parsed.GetValue(bump),
            DataKeyFile.Load(parsed.GetValue(keyFile))
        );
    }

    private static Command CreateSave()
    {
        var file = new TextArgument(
            "FILE",
            "The file to write, or - for standard output. An older file is replaced only after the new one is complete and verified."
        );
        var command = new Command(
            "save",
            "Saves the whole store, as of one revision. --timeout limits how long a node may be silent."
        )
        {
            file,
        };
        command.SetAction(isWrite: false, (session, cancellationToken) =>
            SnapshotSaveCommand.RunAsync(session, file.GetValue(session), cancellationToken)
        );
        return command;
    }

    private static Command CreateInspect()
    {
        var file = new TextArgument("FILE", FileHelp);
        var keyFile = new TextOption(
            DataKeyFile.Option,
            "FILE",
            "The node's keys, for a snapshot from an encrypted data directory."
        );
        var command = new Command(
            "inspect",
            "Checks every byte of a snapshot and shows what it holds. Exits with 6 if it is damaged, and says where."
        )
        {
            file,
            keyFile,
        };
        FlagOption skipsHash = AddSkipHashCheck(command);
        command.SetAction(isWrite: false, (session, cancellationToken) =>
            SnapshotFiles.InspectAsync(
                session,
                file.GetValue(session),
                skipsHash.GetValue(session),
                DataKeyFile.Load(keyFile.GetValue(session)),
                cancellationToken
            )
        );
        return command;
    }

    private static Command CreateRestore()
    {
        var file = new TextArgument("FILE", FileHelp);
        var command = new Command(
            "restore",
            "Creates a new cluster from a snapshot. It has one member and a new id. No running node is needed. Then start it: raftstore --name NAME "
                + "--data DIR"
        )
        {
            file,
        };
        Func<ParseResult, RestoreTarget> target = AddRestoreOptions(command);
        FlagOption skipsHash = AddSkipHashCheck(command);
        command.SetAction(isWrite: false, (session, cancellationToken) =>
            SnapshotFiles.RestoreAsync(
                session,
                file.GetValue(session),
                skipsHash.GetValue(session),
                target(session.Parsed),
                cancellationToken
            )
        );
        return command;
    }

    private static FlagOption AddSkipHashCheck(Command command)
    {
        var option = new FlagOption(
            "--skip-hash-check",
            "Accept a file of etcd whose SHA-256 is missing or wrong, such as a copy of member/snap/db. Damage may then go unnoticed."
        );
        command.Add(option);
        return option;
    }
}
