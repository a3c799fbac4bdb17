using RaftStore.Client;
using RaftStore.Cluster.Diagnostics;
using RaftStore.Contracts;
using RaftStore.Kvctl.Sessions;
using RaftStore.Kvctl.Terminal;
using RaftStore.Node.Recovery;

namespace RaftStore.Kvctl.Admin;

/// <summary><c>kvctl member</c>: lists, adds, promotes, updates, removes, retains and replaces members.</summary>
internal static class MemberCommand
{
    public static Command Create() =>
        new("member", "Lists and changes the members of the cluster.")
        {
            CreateList(),
            CreateAdd(),
            CreatePromote(),
            CreateUpdate(),
            CreateRemove(),
            CreateRetain(),
            CreateReplace(),
        };

    /// <summary><c>transfer NODE</c>.</summary>
    public static Command CreateTransfer()
    {
        var to = new OptionalArgument("NODE", "The next leader. Default: the most up-to-date voter.");
        var command = new Command("transfer", "Transfers leadership to another voter.") { to };
        command.SetAction(isWrite: true, async (session, cancellationToken) =>
        {
            string leader = await session.Client.Members.TransferAsync(to.GetValue(session), cancellationToken);
            session.Print(new(leader), ApiJson.Default.TransferLeadershipResponse, $"{leader} is the leader\n");
            return ExitCode.Ok;
        });
        return command;
    }

    private static Command CreateList()
    {
        var command = new Command(
            "list",
            "Lists the members, their zones and addresses, and how far each lags behind."
        );
        command.SetAction(isWrite: false, async (session, cancellationToken) =>
        {
            Print(session, await GetClusterAsync(session, cancellationToken));
            return ExitCode.Ok;
        });
        return command;
    }

    private static Command CreateAdd()
    {
        var name = new TextArgument("NAME", "The new member's name.");
        TextOption peer = Peer();
        var client = new TextOption("--client", "URL", "The URL that clients will use.");
        var zone = new TextOption("--zone", "NAME", "Its zone, until the node reports its own --zone.");
        var learner = new FlagOption("--learner", "Keep it a learner until you run member promote.");
        var force = new FlagOption("--force", "Add it even if no node, or another one, responds at --peer.");
        var command = new Command(
            "add",
            "Adds a running node. It becomes a voter once it has caught up. You rarely need this: a node started with --join adds itself."
        )
        {
            name,
            peer,
            client,
            zone,
            learner,
            force,
        };
        command.SetAction(isWrite: true, async (session, cancellationToken) =>
        {
            string added = name.GetValue(session);
            MemberChangeResponse done = await session.Client.Members.AddAsync(
                added,
                peer.GetValue(session)!,
                client.GetValue(session),
                promote: !learner.GetValue(session),
                force.GetValue(session),
                zone.GetValue(session),
                cancellationToken
            );
            string text = $"{added} (id {done.Id}) was added";
            if (force.GetValue(session))
            {
                // Without --force, only a node that already runs can be added.
                string start = await DescribeStartAsync(
                    session,
                    done,
                    added,
                    peer.GetValue(session)!,
                    old: null,
                    cancellationToken
                );
                text += $". If it does not run yet, start it with an empty data directory:\n{start}";
            }

            return PrintChange(session, done, text);
        });
        return command;
    }

    private static Command CreatePromote()
    {
        TextArgument member = Member();
        var force = new FlagOption("--force", "Promote it even if it has too little memory or disk space.");
        var command = new Command("promote", "Promotes a learner that has caught up to a voter.") { member, force };
        command.SetAction(isWrite: true, async (session, cancellationToken) =>
        {
            MemberChangeResponse done = await session.Client.Members.PromoteAsync(
                member.GetValue(session),
                force.GetValue(session),
                cancellationToken
            );
            return PrintChange(session, done, $"{member.GetValue(session)} has a vote");
        });
        return command;
    }

    private static Command CreateUpdate()
    {
        TextArgument member = Member();
        var peer = new TextOption("--peer", "HOST:PORT", "The address that other members dial.");
        var client = new TextOption("--client", "URL", "The URL that clients use.");
        var force = new FlagOption("--force", "Change it even if another node responds at --peer.");
        var command = new Command(
            "update",
            "Changes a member's addresses. A node that restarts with new addresses reports them itself, unless the leader joined while it was away."
        )
        {
            member,
            peer,
            client,
            force,
        };
        command.SetAction(isWrite: true, async (session, cancellationToken) =>
        {
            if (peer.GetValue(session) is null && client.GetValue(session) is null)
            {
                throw new UsageException("the new address is missing; give --peer, --client or both");
            }

            MemberChangeResponse done = await session.Client.Members.UpdateAsync(
                member.GetValue(session),
                peer.GetValue(session),
                client.GetValue(session),
                force.GetValue(session),
                cancellationToken
            );
            return PrintChange(session, done, $"{member.GetValue(session)} was changed");
        });
        return command;
    }

    private static Command CreateRemove()
    {
        TextArgument member = Member();
        var force = new FlagOption("--force", "Remove it even if the rest may be left without a quorum.");
        var command = new Command("remove", "Removes a member. Its process then exits by itself.") { member, force };
        command.SetAction(isWrite: true, async (session, cancellationToken) =>
        {
            MemberChangeResponse done = await session.Client.Members.RemoveAsync(
                member.GetValue(session),
                force.GetValue(session),
                cancellationToken
            );
            return PrintChange(session, done, $"{member.GetValue(session)} was removed");
        });
        return command;
    }

    private static Command CreateRetain()
    {
        var names = new Argument<string[]>("NAME")
        {
            Description = "The members that stay.",
            Arity = ArgumentArity.OneOrMore,
        };
        var force = new FlagOption("--force", "Allow a single member to stay, although it survives no failure.");
        var command = new Command(
            "retain",
            "Removes all members except the named ones and the read replicas. It removes nothing unless the named members are healthy voters. It is safe to "
                + "repeat."
        )
        {
            names,
            force,
        };
        command.SetAction(isWrite: true, async (session, cancellationToken) =>
        {
            string[] staying = [.. session.Parsed.GetValue(names)!.Distinct()];
            ClusterStatus cluster = await GetClusterAsync(session, cancellationToken);

            // Unreachable members are removed first, so that every step keeps a quorum. The leader is removed last, so
            // that leadership moves only once.
            ClusterMember[] leaving =
            [
                .. cluster
                    .Members.Where(member => !staying.Contains(member.Name) && member.ReadReplica != true)
                    .OrderBy(member => member.Healthy == true)
                    .ThenBy(member => member.Name == cluster.Leader),
            ];
            IEnumerable<string> healthyVoters = cluster
                .Members.Where(member => member is { Role: "voter", Healthy: true })
                .Select(member => member.Name);
            string[] unfit = [.. staying.Except(healthyVoters)];
            if (leaving.Length > 0 && (unfit.Length > 0 || (staying.Length == 1 && !force.GetValue(session))))
            {
                session.Note(
                    "nothing was removed: "
                        + (
                            unfit.Length > 0
                                ? $"every member that stays must be a healthy voter. Check {string.Join(", ", unfit)} with kvctl status"
                                : "a single member survives no failure. If you want that, add --force"
                        )
                );
                return ExitCode.ConditionFailed;
            }

            // The leader refuses to go from two voters to one without force. Force would also skip its check of the
            // quorum, so it is used only for that step.
            ClusterMember? forced =
                staying.Length == 1 ? leaving.LastOrDefault(member => member.Role == "voter") : null;
            foreach (ClusterMember member in leaving)
            {
                MemberChangeResponse done = await session.Client.Members.RemoveAsync(
                    member.Id,
                    force: member.Id == forced?.Id,
                    cancellationToken
                );
                PrintChange(session, done, $"{member.Name} was removed");
            }

            return ExitCode.Ok;
        });
        return command;
    }

    private static Command CreateReplace()
    {
        TextArgument member = Member();
        var name = new TextOption("--name", "NAME", "The new member's name. Default: the old one's.");
        TextOption peer = Peer();
        var zone = new TextOption(
            "--zone",
            "NAME",
            "The new member's zone, until the node reports its own --zone. Default: the old one's."
        );
        var force = new FlagOption("--force", "Replace it even if it is alive, or if a third node responds at --peer.");
        var command = new Command(
            "replace",
            "Replaces a dead member with a new one, in one step. Then start the new one with raftstore --join."
        )
        {
            member,
            name,
            peer,
            zone,
            force,
        };
        command.SetAction(isWrite: true, async (session, cancellationToken) =>
        {
            string old = member.GetValue(session);
            string added = name.GetValue(session) ?? await NameOfAsync(session, old, cancellationToken);
            MemberChangeResponse done = await session.Client.Members.ReplaceAsync(
                old,
                added,
                peer.GetValue(session)!,
                force.GetValue(session),
                zone.GetValue(session),
                cancellationToken
            );
            string start = await DescribeStartAsync(
                session,
                done,
                added,
                peer.GetValue(session)!,
                old,
                cancellationToken
            );
            return PrintChange(
                session,
                done,
                $"{added} (id {done.Id}) will replace {old}. Start it with an empty data directory:\n{start}"
                    + (added == old ? "\nIf it was started with --cluster or --discover, that command works too." : "")
            );
        });
        return command;
    }

    /// <summary>The name of a member that the user gave by name or by id.</summary>
    private static async Task<string> NameOfAsync(Session session, string member, CancellationToken cancellationToken)
    {
        if (!member.All(char.IsAsciiDigit))
        {
            return member;
        }

        ClusterStatus cluster = await session.Client.Maintenance.ClusterAsync(cancellationToken: cancellationToken);
        return cluster.Members.FirstOrDefault(known => $"{known.Id}" == member)?.Name ?? member;
    }

    /// <summary>The command that starts a new member, with the same security flags as the running members.</summary>
    /// <param name="old">The name or id of the member that leaves; null for none.</param>
    private static async Task<string> DescribeStartAsync(
        Session session,
        MemberChangeResponse done,
        string name,
        string peer,
        string? old,
        CancellationToken cancellationToken
    )
    {
        IReadOnlyList<MemberRow> rows = [];
        bool needsToken = false;
        try
        {
            rows = (await SessionSurveyor.TakeAsync(session, cancellationToken)).Rows;
            needsToken = await session.Client.Auth.IsEnabledAsync(cancellationToken);
        }
        catch (RaftStoreException)
        {
            // The membership change has succeeded, so the command must not fail.
            session.Note("the other nodes did not say how they are protected, so this command may lack flags");
        }

        // The new node joins through a healthy member that is neither the old nor the new one.
        ClusterMember? staying = rows.Select(row => row.Member)
            .FirstOrDefault(member =>
                member is { Healthy: true, Client.Length: > 0 }
                && member.Id != old
                && member.Name != old
                && member.Name != name
            );
        string join = staying?.Client ?? session.Endpoints[0].GetLeftPart(UriPartial.Authority);
        bool hasPeerTls = rows.SelectMany(row => row.Status?.Certificates ?? [])
            .Any(certificate => certificate.For == "nodes");
        bool hasClientTls = join.StartsWith("https:");
        bool isLoopback = Uri.TryCreate(join, UriKind.Absolute, out Uri? address) && address.IsLoopback;
        string?[] flags =
        [
            $"--name {name} --data DIRECTORY",
            rows.Any(row => row.Status?.DataKeys is not null) ? "--data-key-file FILE" : null,
            hasClientTls
                ? "--listen https://ADDRESS:PORT --tls-cert FILE --tls-key FILE --tls-client-ca FILE"
                : "--listen http://ADDRESS:PORT",
            // Without peer TLS, it is left to PeerFlags to add --insecure.
            hasPeerTls && !hasClientTls && !isLoopback
                ? "--insecure"
                : null,
            done.Members?.FirstOrDefault(member => member.Id == done.Id)?.Zone is { } zone
                ? $"--zone {TerminalEscaper.Line(zone)}"
                : null,
            needsToken ? "--join-token-file FILE" : null,
            $"--join {join}",
            RestoredCluster.PeerFlags(peer, hasPeerTls),
        ];
        return $"  raftstore {string.Join(' ', flags.OfType<string>())}\nAlso give it the other nodes' settings, such as --tls-client-auth or --backup-to.";
    }

    /// <summary>Gets the members. A partitioned node knows no leader, so the other endpoints are tried too.</summary>
    private static async Task<ClusterStatus> GetClusterAsync(Session session, CancellationToken cancellationToken)
    {
        ClusterStatus first = await session.Client.Maintenance.ClusterAsync(cancellationToken: cancellationToken);
        if (IsFromLeader(first))
        {
            return first;
        }

        foreach (Uri endpoint in session.Endpoints)
        {
            try
            {
                ClusterStatus other = await session.Client.Maintenance.ClusterAsync(endpoint, cancellationToken);
                if (IsFromLeader(other))
                {
                    return other;
                }
            }
            catch (RaftStoreException)
            {
                // Try the next endpoint.
            }
        }

        return first;
    }

    private static TextArgument Member() => new("MEMBER", "A member's name or id.");

    private static TextOption Peer() =>
        new("--peer", "HOST:PORT", "The address that others will dial.") { Required = true };

    private static int PrintChange(Session session, MemberChangeResponse done, string text)
    {
        session.Print(new(done.Id, done.Warning), AdminJson.Default.MemberChangeOutput, text + "\n");
        if (done.Warning is { } warning)
        {
            session.Note($"warning: {warning}");
        }

        return ExitCode.Ok;
    }

    private static void Print(Session session, ClusterStatus cluster)
    {
        if (session.IsJson)
        {
            session.Print(Json.Line(ToOutput(cluster), AdminJson.Default.MemberListOutput));
            return;
        }

        // Only the leader knows which members are healthy. If there is no leader, the member list comes from another
        // node, and the members' health is unknown.
        bool isFromLeader = IsFromLeader(cluster);

        // During a replacement, the old and the new member have the same name until the new member becomes a voter.
        string? leader = cluster
            .Members.Where(member => member.Name == cluster.Leader)
            .MaxBy(member => member.Role == "voter")
            ?.Id;
        string[] headings =
        [
            "id",
            "name",
            "role",
            .. PlacementFormatter.Headings(cluster),
            "peer",
            "client",
            "match",
            "lag",
            "health",
        ];
        TablePrinter.Print(
            session.Io,
            headings,
            cluster.Members.Select(
                string[] (member) =>
                    [
                        member.Id,
                        member.Name,
                        member.Id == leader ? "leader" : RoleOf(member),
                        .. PlacementFormatter.Cells(cluster, member),
                        member.Peer ?? "",
                        member.Client?.Replace("http://", "") ?? "",
                        member.Healthy == true ? $"{member.MatchIndex}" : "",
                        member.Healthy == true ? $"{member.Lag}" : "",
                        isFromLeader ? HealthOf(member) : "unknown",
                    ]
            ),
            optional: ["match", "lag", "id", "client"]
        );
        PlacementFormatter.PrintSummary(session, cluster);
        LearnerNotes.Print(session, cluster);
        if (!isFromLeader)
        {
            session.Note(
                "no leader responds, and only a leader knows who is healthy; kvctl status asks every node itself"
            );
        }
    }

    /// <summary>
    /// Whether the leader sent this status. Only the leader reports members as healthy, and it always reports itself as
    /// healthy.
    /// </summary>
    private static bool IsFromLeader(ClusterStatus cluster) => cluster.Members.Any(member => member.Healthy == true);

    private static string RoleOf(ClusterMember member) =>
        member switch
        {
            { ReadReplica: true } => "read replica",
            { CaughtUp: true } => "learner, caught up",
            _ => member.Role ?? "",
        };

    private static string HealthOf(ClusterMember member) =>
        member switch
        {
            { Healthy: false } => "down",
            { HasLogSpace: false } => "disk full",
            { TooSmall: true } => "too little memory",
            { HasMemory: false } => "memory full",
            { Stalled: true } => "stalled",
            { Snapshot: { } snapshot } => MemberRow.Describe(snapshot),
            { Healthy: true } => "healthy",
            _ => "",
        };

    private static MemberListOutput ToOutput(ClusterStatus cluster) =>
        new(
            cluster.Leader,
            cluster.Zones,
            cluster.Zones is null ? null : cluster.ZoneSummary,
            cluster.Members.Select(member => new MemberOutput(
                member.Id,
                member.Name,
                member.Role,
                member.Zone,
                member.LeaderPriority,
                ReadReplica: member.ReadReplica == true ? true : null,
                member.Peer,
                member.Client,
                Healthy: IsFromLeader(cluster) ? member.Healthy == true : null,
                member.HasLogSpace != false,
                member.HasMemory != false,
                member.CaughtUp,
                member.Snapshot?.HeldBytes,
                member.Snapshot?.Bytes,
                member.WaitsFor
            ))
        );
}
