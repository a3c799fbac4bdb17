using System.CommandLine;
using System.CommandLine.Parsing;
using RaftStore.Cluster.Settings;
using RaftStore.Kv.Reads;
using RaftStore.Node.Recovery;
using RaftStore.Raft;
using RaftStore.Storage;
using RaftStore.Storage.Encryption;
using RaftStore.Storage.Files;
using CommandLineParser = RaftStore.Daemon.CommandLine.CommandLineParser;

namespace RaftStore.Daemon.Recovery;

/// <summary>
/// <c>raftstore recover</c>: creates a one-member cluster from a single data directory, after the old cluster has
/// permanently lost its quorum. The directory's node must not be running.
/// </summary>
internal static class RecoverCommand
{
    /// <summary>The command's name.</summary>
    public const string Name = "recover";

    /// <summary>Runs the command.</summary>
    /// <param name="arguments">The arguments that follow the command's name.</param>
    /// <exception cref="SettingsException">An argument is missing, unknown or malformed (exit code 2).</exception>
    /// <exception cref="DataDirectoryException">
    /// The directory is damaged, in use, or not a data directory (exit code 3).
    /// </exception>
    /// <exception cref="StorageIoException">The disk is full or failed (exit code 4).</exception>
    public static void Run(IReadOnlyList<string> arguments, TextWriter output)
    {
        var data = new Option<string>("--data")
        {
            Description = "The data directory of a surviving member. Required.",
            HelpName = "DIR",
        };
        var keyFile = new Option<string>("--data-key-file")
        {
            Description = "The node's key file, if its data is encrypted.",
            HelpName = "FILE",
        };
        var dryRun = new Option<bool>("--dry-run")
        {
            Description = "Show what the directory holds and what would be done, but change nothing.",
        };
        var bump = new Option<long?>("--bump-revision") { Description = RestoredCluster.BumpHelp, HelpName = "N" };
        var before = new Option<long?>("--before-entry")
        {
            Description =
                "Give up the log entry with this index and all later ones, and list them. For an entry that stops every node, or is damaged.",
            HelpName = "INDEX",
        };
        var useReplica = new Option<bool>("--from-read-replica")
        {
            Description =
                "Accept the directory of a read replica, and make that node the only voter. For when no voter's directory has survived.",
        };
        var serveAnyway = new Option<bool>("--serve-anyway")
        {
            Description =
                "Make no new cluster, but let a node serve that is superseded by a successor, or that waits for the cluster it was restored from.",
        };
        RootCommand root = new(
            "Makes a new cluster with one member from a surviving data directory, after a cluster has lost a majority of its members for good, or cannot "
                + "apply an entry. Stop the node first. Run this with --dry-run on every surviving directory, and recover the one whose last entry has the "
                + "highest term, or the highest index if the terms are equal. A damaged directory gives its last good state. The old data is kept in a "
                + "subdirectory. Exit codes: 0 done, 2 bad argument, 3 data directory refused, 4 a write failed, 5 an entry cannot be applied."
        )
        {
            data,
            keyFile,
            dryRun,
            bump,
            before,
            useReplica,
            serveAnyway,
        };
        ParseResult parsed = root.Parse(
            [.. arguments],
            new ParserConfiguration { ResponseFileTokenReplacer = null, EnablePosixBundling = false }
        );
        if (parsed.Errors.Count > 0)
        {
            throw new SettingsException($"{Name}: {Describe(parsed)}");
        }

        // The user asked for --help or --version.
        if (parsed.Action is not null)
        {
            parsed.Invoke(new InvocationConfiguration { Output = output });
            return;
        }

        if (parsed.GetValue(data) is not { Length: > 0 } given)
        {
            throw new SettingsException($"{Name}: --data is missing: name the data directory to recover.");
        }

        string path = Path.GetFullPath(given);
        if (parsed.GetValue(bump) < 0 || parsed.GetValue(before) < 0)
        {
            throw new SettingsException($"{Name}: {NotANumber(parsed.GetValue(bump) < 0 ? bump : before)}");
        }

        if (parsed.GetValue(serveAnyway))
        {
            if (parsed.GetValue(bump) is not null || parsed.GetValue(before) is not null)
            {
                throw new SettingsException(
                    $"{Name}: --serve-anyway changes no data: leave out --bump-revision and --before-entry."
                );
            }

            ServeAnyway(path, parsed.GetValue(dryRun), output);
            return;
        }

        Recover(
            path,
            parsed.GetValue(keyFile),
            parsed.GetValue(bump),
            parsed.GetValue(before),
            parsed.GetValue(dryRun),
            parsed.GetValue(useReplica),
            output
        );
    }

    private static string NotANumber(Option option) => $"{option.Name} must be a whole number, 0 or more.";

    private static string Describe(ParseResult parsed)
    {
        if (parsed.UnmatchedTokens is [var unknown, ..])
        {
            return unknown.StartsWith('-')
                ? $"there is no '{unknown}'. See raftstore {Name} --help."
                : $"'{unknown}' does not follow a flag: to name the data directory, use --data {unknown}.";
        }

        ParseError error = parsed.Errors[0];
        return CommandLineParser.DescribeValueCount(error)
            ?? (error.SymbolResult is OptionResult given ? NotANumber(given.Option) : error.Message);
    }

    private static void Recover(
        string path,
        string? keyFile,
        long? bump,
        long? beforeIndex,
        bool isDryRun,
        bool acceptsReadReplica,
        TextWriter output
    )
    {
        IFileSystem files = FileSystems.Default;
        using DataDirectory directory = Open(path, keyFile);
        using DataDirectory? setAside = directory.OpenSetAside();
        if ((setAside ?? directory).Identity is { IsReadReplica: true } replica && !acceptsReadReplica)
        {
            throw new DataDirectoryException(
                path,
                offsetBytes: -1,
                $"{replica.Name} is a read replica, and may be far behind the voters",
                "Recover a voter's directory. If none has survived, add --from-read-replica"
            );
        }

        // A read replica that is joining again has two copies. Its new one may have caught up a moment ago.
        DataDirectory[] copies =
            setAside is null || directory.Identity is null ? [setAside ?? directory] : [directory, setAside];
        QuorumLossRecovery state = copies
            .Select(copy => QuorumLossRecovery.Read(files, copy, beforeIndex ?? long.MaxValue))
            .MaxBy(copy => copy.Last.Index)!;
        bool mayLoseEntries = state.Damage is { MayLoseEntries: true };
        long lastKnownIndex = state.Damage?.LastLostIndex ?? state.Last.Index;

        // --before-entry must name an entry in the log, or the first entry that the damage may have lost.
        long maxBeforeIndex = mayLoseEntries ? state.Last.Index + 1 : state.Last.Index;
        if (beforeIndex <= state.Snapshot.Index || beforeIndex > maxBeforeIndex)
        {
            throw new SettingsException(
                $"{Name}: this directory's log has the entries after {state.Snapshot.Index}, up to {state.Last.Index}, so it cannot stop before {beforeIndex}. "
                    + $"Correct --before-entry, or leave it out. To go back before the snapshot, restore a backup."
            );
        }

        string peer = (
            state.Members.Find(state.Identity.Node) ?? state.Identity.InitialMembers.Find(state.Identity.Node)
        )?.PeerAddress
            ?? throw new DataDirectoryException(
                path,
                offsetBytes: -1,
                $"node {state.Identity.Name} is not a member of its cluster, according to this directory: it was removed, or had not joined yet. Use another "
                    + $"member's directory"
            );

        // Count one revision for each entry that is skipped or lost. Recovery discards these entries, but the old
        // cluster may have applied them.
        KvView view = state.Store.Current;
        (long Index, long Revision) last = (lastKnownIndex, view.Revision + lastKnownIndex - view.AppliedIndex);
        long nowMs = DateTimeOffset.UtcNow.ToUnixTimeMilliseconds();
        RestoredCluster plan = RestoredCluster.Create(
            state.Identity.Cluster,
            state.Identity.Name,
            peer,
            last,
            nowMs,
            bump
        ) ?? throw new SettingsException($"{Name}: {RevisionBump.TooHigh} Give a smaller --bump-revision.");
        RecoveryReport.Write(output, path, state, plan);

        // The operator must accept a possible loss with --before-entry. Without it, this throws unless it is a dry run.
        if (mayLoseEntries && beforeIndex is null)
        {
            string?[] flags =
            [
                $"--data {path}",
                keyFile is null ? null : $"--data-key-file {keyFile}",
                bump is null ? null : $"--bump-revision {bump}",
                acceptsReadReplica ? "--from-read-replica" : null,
                $"--before-entry {state.Last.Index + 1}",
            ];
            ExplainHowToAcceptLoss(path, string.Join(' ', flags.OfType<string>()), isDryRun, output);
        }

        if (isDryRun)
        {
            output.WriteLine("Nothing was changed, because this was a dry run.");
            return;
        }

        output.Flush();
        state.Replace(files, directory, plan);
        output.WriteLine(
            $"""
            Done. Cluster {plan.Cluster} has one member, {plan.Name}; its revision continues from {plan.Revision}.
            The old data is in {(
                state.Identity == setAside?.Identity ? setAside.Path : directory.ArchivePath(plan.Cluster)
            )}: delete it when you no longer need it.
            Start it:  {plan.StartCommand(path, keyFile)}
            """
        );
    }

    /// <summary>Overrides a node's decision not to serve. It remembers the successors that it has met.</summary>
    private static void ServeAnyway(string path, bool isDryRun, TextWriter output)
    {
        using DataDirectory directory = Open(path, keyFile: null);
        if (directory.Identity is not { Lineage.Standing: not Standing.Serving } identity)
        {
            throw new DataDirectoryException(
                path,
                offsetBytes: -1,
                "nothing was changed, because this node is neither superseded nor waiting for an older cluster"
            );
        }

        Lineage lineage = identity.Lineage;
        ClusterId other = lineage.HasServed ? lineage.Successors[0] : lineage.Ancestors[0];
        output.WriteLine(
            $"{identity.Name} will serve cluster {identity.Cluster}, even if cluster {other} runs. Neither gets the other's writes, so stop that one."
        );
        if (isDryRun)
        {
            output.WriteLine("Nothing was changed, because this was a dry run.");
            return;
        }

        directory.WriteIdentity(identity with { Lineage = lineage with { Standing = Standing.Serving } });
        output.WriteLine("Done. Start the node with its usual flags.");
    }

    private static DataDirectory Open(string path, string? keyFile)
    {
        if (!FileSystems.Default.DirectoryExists(path))
        {
            // Fail here, because DataDirectory.Open would create the missing directory.
            throw new DataDirectoryException(path, offsetBytes: -1, "there is no such directory: correct --data");
        }

        return DataDirectory.Open(FileSystems.Default, path, requiresLog: false, LoadKeys(keyFile, path));
    }

    private static DataKeys LoadKeys(string? keyFile, string dataPath)
    {
        try
        {
            return DataKeys.Load(keyFile, dataPath);
        }
        catch (KeyFileException failure)
        {
            throw new SettingsException($"{Name}: --data-key-file: {failure.Message}");
        }
    }

    /// <summary>
    /// Says how to accept the loss of entries. A script that expects an intact directory must not give them up unasked.
    /// </summary>
    /// <exception cref="DataDirectoryException">This is not a dry run.</exception>
    private static void ExplainHowToAcceptLoss(string path, string flags, bool isDryRun, TextWriter output)
    {
        string advice = $"To accept this loss, run: raftstore {Name} {flags}";
        if (!isDryRun)
        {
            output.Flush();
            throw new DataDirectoryException(
                path,
                offsetBytes: -1,
                "nothing was changed, because the directory is damaged and entries may be lost",
                advice
            );
        }

        output.WriteLine(advice);
    }
}
