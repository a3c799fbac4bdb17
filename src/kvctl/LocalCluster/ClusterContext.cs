using RaftStore.Kvctl.Admin;
using RaftStore.Kvctl.Terminal;

namespace RaftStore.Kvctl.LocalCluster;

/// <summary>
/// What the commands of <c>kvctl cluster</c> share: the cluster's directory, the console, and a way to run other kvctl
/// commands.
/// </summary>
internal sealed class ClusterContext
{
    /// <summary>
    /// <c>kvctl check</c> sets this variable to the target node's address, so that a fault never hits another cluster's
    /// node with the same name.
    /// </summary>
    public const string NodeAddressVariable = "RAFTSTORE_NODE_ADDRESS";

    private readonly KvctlRunner _kvctl;

    public ClusterContext(CommandIo io, KvctlRunner kvctl, CancellationToken cancellationToken)
    {
        Io = io;
        _kvctl = kvctl;
        Cancellation = cancellationToken;

        // The wrappers in scripts/ set KVCTL_CHECKOUT.
        string? checkout = Io.Variable("KVCTL_CHECKOUT");
        if (checkout is not null)
        {
            KvctlName = "scripts/kvctl";
            CommandName = "scripts/cluster.sh";
        }
        else
        {
            checkout = FindCheckoutOfBuild();
            KvctlName = checkout is null ? "kvctl" : "dotnet run --project src/kvctl --";
            CommandName = $"{KvctlName} cluster";
        }

        string? directory = Io.Variable("DATA_DIR");
        Cluster = new ClusterDirectory(
            Path.TrimEndingDirectorySeparator(Path.GetFullPath(directory ?? Path.Combine(checkout ?? "", ".cluster")))
        );
        Invocation = directory is null ? CommandName : ShellSyntax.WithVariable("DATA_DIR", directory, CommandName);
    }

    public CommandIo Io { get; }

    public CancellationToken Cancellation { get; }

    public ClusterDirectory Cluster { get; }

    /// <summary>How the user invokes kvctl, for hints.</summary>
    public string KvctlName { get; }

    /// <summary>How the user invokes <c>kvctl cluster</c>, for hints.</summary>
    public string CommandName { get; }

    /// <summary><see cref="CommandName"/> for this cluster: with <c>DATA_DIR</c>, if that is set.</summary>
    public string Invocation { get; }

    /// <summary>A command line for a second cluster, whose ports do not overlap with this one's.</summary>
    public string OnOtherPorts(string command) =>
        ShellSyntax.WithVariable("BASE_PORT", $"{Cluster.BasePort + 200}", command);

    /// <summary>The arguments that give a kvctl command this timeout, unless the user has set one.</summary>
    public string[] TimeoutOr(string byDefault) => Io.Variable("KVCTL_TIMEOUT") is null ? ["--timeout", byDefault] : [];

    public void Print(string line) => Io.Write(line + "\n");

    public void PrintError(string line) => Io.Error.WriteLine(line);

    /// <summary>Loads the cluster from its directory, and fails if there is none.</summary>
    public void Load()
    {
        if (!TryLoad())
        {
            throw ClusterException.Usage(
                $"There is no cluster in {Cluster.Root}"
                    + (
                        Io.Variable(NodeAddressVariable) is null
                            ? $"; start one with: {Invocation} up"
                            : ": set DATA_DIR to its cluster's directory."
                    )
            );
        }
    }

    /// <summary>Loads the cluster from its directory. Returns false if there is none.</summary>
    /// <param name="discardLeftover">
    /// Whether to delete the files left by a failed attempt to create the cluster, if that attempt used a different
    /// base port.
    /// </param>
    public bool TryLoad(bool discardLeftover = false)
    {
        if (!Cluster.TryLoad())
        {
            return false;
        }

        if (Io.Variable("BASE_PORT") is { } port && port != $"{Cluster.BasePort}")
        {
            if (discardLeftover && Cluster.IsLeftover)
            {
                Cluster.DeleteFiles();
                return false;
            }

            throw ClusterException.Usage(
                $"""
                {Cluster.Root} holds a cluster on base port {Cluster.BasePort}.
                To use it, leave out BASE_PORT. To start a second one, set DATA_DIR too.
                To delete it and its data:  {Invocation} wipe
                """
            );
        }

        LeaveOutRemovedNodes();
        return true;
    }

    /// <summary>Marks the nodes that have exited because they were removed, so that they stay out.</summary>
    public void LeaveOutRemovedNodes()
    {
        foreach (int node in Cluster.Nodes.Where(node => Cluster.Find(node) is null && Cluster.HasLeft(node)))
        {
            Cluster.Mark(node, "removed");
            PrintError($"n{node} was removed from the cluster, so it stays out.");
        }
    }

    /// <summary>
    /// Fails if no node is running. If this cluster is stopped, another cluster may be using its ports and would
    /// receive the requests.
    /// </summary>
    public void RequireRunning()
    {
        if (Cluster.Nodes.All(node => Cluster.Find(node) is null))
        {
            throw new ClusterException($"No node of this cluster runs; start them with: {Invocation} up");
        }
    }

    /// <summary>The entries of <c>kvctl member list</c>; empty if that command fails.</summary>
    public async Task<MemberOutput[]> ListMembersAsync() =>
        await QueryAsync(["member", "list", "-o", "json"], TextWriter.Null) is { } json
            ? [.. JsonSerializer.Deserialize(json, AdminJson.Default.MemberListOutput)!.Members]
            : [];

    /// <summary>Runs another kvctl command as the last step, and propagates its exit code.</summary>
    public async Task ForwardAsync(params string[] args)
    {
        int code = await KvctlAsync(args);
        if (code != ExitCode.Ok)
        {
            // The message is empty, because the command has printed its own error.
            throw new ClusterException("", code);
        }
    }

    /// <summary>Returns the output of a kvctl command; null if it failed.</summary>
    public async Task<string?> QueryAsync(string[] args, TextWriter? error = null)
    {
        using var output = new MemoryStream();
        return await KvctlAsync(args, output, error) == ExitCode.Ok ? Encoding.UTF8.GetString(output.ToArray()) : null;
    }

    /// <summary>Runs a kvctl command against this cluster, and returns its exit code.</summary>
    public async Task<int> KvctlAsync(string[] args, Stream? output = null, TextWriter? error = null)
    {
        RequireRunning();
        int code = await _kvctl(args, NestedIo(output, error ?? Io.Error), Cancellation);
        Cancellation.ThrowIfCancellationRequested();
        return code;
    }

    /// <summary>
    /// Runs a kvctl command that needs no running node, and returns its exit code. Only its errors are shown.
    /// </summary>
    public Task<int> KvctlOfflineAsync(string[] args) => _kvctl(args, NestedIo(Stream.Null, Io.Error), Cancellation);

    /// <summary>The checkout, if this program is in its project's output folder, as under <c>dotnet run</c>.</summary>
    private static string? FindCheckoutOfBuild()
    {
        // The output folder is src/kvctl/bin/CONFIGURATION/FRAMEWORK.
        string project = Path.GetFullPath("../../..", AppContext.BaseDirectory);
        return File.Exists(Path.Combine(project, "kvctl.csproj")) ? Path.GetFullPath("../..", project) : null;
    }

    /// <summary>The streams of a nested kvctl command, and an environment that points it at this cluster.</summary>
    private CommandIo NestedIo(Stream? output, TextWriter error) =>
        Io with
        {
            Output = output ?? Io.Output,
            Error = error,
            IsOutputTerminal = output is null && Io.IsOutputTerminal,
            Environment = name =>
                name switch
                {
                    "KVCTL_ENDPOINTS" => Cluster.Endpoints,
                    "KVCTL_CACERT" => Cluster.CaFile,
                    _ => Io.Environment(name),
                },
        };
}
