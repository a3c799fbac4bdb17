using RaftStore.Cluster.Settings;

namespace RaftStore.Daemon.CommandLine;

/// <summary>The text of <c>raftstore --help</c>. The reference page is generated from the same parts.</summary>
internal static class ServerHelp
{
    public const string Summary = "Runs one node of a RaftStore cluster, a replicated key-value store.";

    public const string Examples = """
        # A cluster of one node, for clients at http://127.0.0.1:7400
        raftstore

        # The first of three nodes on one machine. Start n2 and n3 with their own names and ports.
        raftstore --name n1 --listen http://127.0.0.1:7401 \
          --cluster n1=127.0.0.1:7501,n2=127.0.0.1:7502,n3=127.0.0.1:7503

        # Add a node to that cluster
        raftstore --name n4 --listen http://127.0.0.1:7404 --peer-listen 127.0.0.1:7504 \
          --join http://127.0.0.1:7401
        """;

    public static readonly (string Code, string Meaning)[] ExitCodes =
    [
        ("0", "Stopped normally, or removed from the cluster."),
        ("2", "A setting is invalid, or a port is in use."),
        ("3", "The data directory was refused."),
        ("4", "A write to disk failed, or the data directory is not writable."),
        ("5", "Out of memory, or a broken invariant."),
    ];

    /// <summary>All flags, by the title of their group.</summary>
    public static IEnumerable<IGrouping<string, FlagDefinition>> Groups =>
        FlagSet.All.OrderBy(flag => flag.Group).GroupBy(flag => Title(flag.Group));

    /// <param name="terminalWidth">In columns; 0 if the output is not a terminal.</param>
    public static string Text(int terminalWidth)
    {
        HelpWriter help = new(terminalWidth);
        help.Paragraph(Summary);
        help.Verbatim(
            "Usage",
            "raftstore [flags]\nraftstore recover --help    # after a majority of the nodes is lost for good"
        );
        help.Verbatim("Examples", Examples);
        foreach (IGrouping<string, FlagDefinition> group in Groups)
        {
            help.Table(
                group.Key,
                group.Select(flag => ($"--{flag.Name}{(flag.IsSwitch ? "" : $" <{flag.Placeholder}>")}", flag.Help)),
                HelpWriter.MaxWidth
            );
        }

        help.Table(
            "Help",
            [("-h, --help", "Shows this help."), ("--version", "Shows the version.")],
            HelpWriter.MaxWidth
        );
        help.Table("Exit codes", ExitCodes);
        help.Paragraph(
            "A DURATION is a whole number with ms, s, m or h. A SIZE is a whole number of bytes, or one with KiB, MiB, GiB or TiB."
        );
        help.Paragraph(
            "Every flag is also an environment variable (RAFTSTORE_PEER_LISTEN for --peer-listen), and a key in the file appsettings.json next "
                + "to the program (\"peer-listen\"). Flags override the environment, which overrides the file."
        );
        return help.ToString();
    }

    private static string Title(FlagGroup group) =>
        group switch
        {
            FlagGroup.Essentials => "Essential flags",
            FlagGroup.Tls => "TLS and logins",
            FlagGroup.Addresses => "Advertised addresses",
            FlagGroup.Joining => "Joining and discovery",
            FlagGroup.Placement => "Zones and read replicas",
            FlagGroup.Backups => "Backups",
            FlagGroup.Monitoring => "Metrics, logs and traces",
            FlagGroup.Storage => "Memory and disk",
            FlagGroup.Timeouts => "Timeouts",
            FlagGroup.Overload => "Overload and client limits",
            FlagGroup.Etcd => "The etcd API",
            FlagGroup.Testing => "Testing",
            _ => throw new ArgumentOutOfRangeException(nameof(group)),
        };
}
