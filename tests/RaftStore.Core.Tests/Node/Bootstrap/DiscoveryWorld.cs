using RaftStore.Node.Bootstrap;
using RaftStore.Node.Messages;
using RaftStore.Raft;
using RaftStore.Raft.Membership;

namespace RaftStore.Node.Tests.Bootstrap;

/// <summary>
/// Nodes that discover each other, with every request and every step in an order drawn from a seed. The bootstrap that
/// follows is simplified: the first initial member starts, each one that is still firm follows, and all become formed
/// together.
/// </summary>
internal sealed class DiscoveryWorld
{
    private readonly Random _random;
    private readonly int _expect;

    public DiscoveryWorld(int seed, int expect, int nodes)
    {
        _random = new Random(seed);
        _expect = expect;
        Nodes =
        [
            .. Enumerable
                .Range(1, nodes)
                .Select(i => new DiscoveryNode($"n{i}", new PeerDiscovery($"n{i}", $"n{i}:1", (ulong)i, expect))),
        ];
    }

    public IReadOnlyList<DiscoveryNode> Nodes { get; }

    public string[] Names => [.. Nodes.Select(node => node.Name)];

    /// <summary>The lists that became clusters.</summary>
    public List<Configuration> FormedLists { get; } = [];

    /// <summary>A random subset of the nodes.</summary>
    public string[] ShowSome(DiscoveryNode node) => [.. Names.Where(_ => _random.Next(2) == 0)];

    public void Run(int steps, Func<DiscoveryNode, string[]> shown)
    {
        for (int step = 0; step < steps; step++)
        {
            DiscoveryNode node = Nodes[_random.Next(Nodes.Count)];
            if (_random.Next(4) == 0)
            {
                Form(node);
            }
            else
            {
                Discovery(node, shown);
            }
        }
    }

    public void RunUntilSettled(Func<DiscoveryNode, string[]> shown)
    {
        for (
            int rounds = 0;
            rounds < 100 && !Nodes.All(node => node.Formed is not null || node.Last?.Action == DiscoveryAction.Join);
            rounds++
        )
        {
            Run(100, shown);
        }
    }

    /// <summary>
    /// Checks that there are no two clusters where a node of one had asked a node of the other before it became firm.
    /// </summary>
    public void CheckFormed()
    {
        foreach (Configuration one in FormedLists)
        {
            foreach (Configuration other in FormedLists.Where(other => other != one))
            {
                Assert.DoesNotContain(one.Voters, member => other.FindByName(member.Name) is not null);
                foreach (DiscoveryNode sender in Nodes.Where(node => one.FindByName(node.Name) is not null))
                {
                    Assert.DoesNotContain(sender.AskedBeforeFirm, asked => other.FindByName(asked) is not null);
                }
            }
        }
    }

    private void Discovery(DiscoveryNode node, Func<DiscoveryNode, string[]> shown)
    {
        if (node.Formed is not null)
        {
            return;
        }

        if (node.ToAsk is null)
        {
            node.Shown = [.. shown(node).Select(name => $"{name}:1")];
            node.ToAsk = new Queue<string>(node.Discovery.AddressesToProbe(node.Shown));
            node.Responses.Clear();
        }
        else if (node.ToAsk.TryDequeue(out string? address))
        {
            DiscoveryNode? asked = Nodes.FirstOrDefault(other => $"{other.Name}:1" == address);
            if (asked is not null)
            {
                node.Asked.Add(asked.Name);
            }

            node.Responses.Add(
                new ProbeResult(address, asked is null ? null : Describe(asked, node), asked is null ? "nobody" : "")
            );
        }
        else
        {
            node.ToAsk = null;
            node.Last = node.Discovery.CompleteRound(node.Responses, node.Shown, "", nowMs: 0);
            if (node.Firm is null && node.Last.Action == DiscoveryAction.Bootstrap)
            {
                node.AskedBeforeFirm = [.. node.Asked];
            }

            node.Firm =
                node.Last.Action == DiscoveryAction.Bootstrap ? node.Last.InitialMembers
                : node.Last.Action == DiscoveryAction.Release ? node.Fixed
                : node.Firm;
        }
    }

    private void Form(DiscoveryNode node)
    {
        if (node.Firm is not { } list || node.Formed is not null)
        {
            return;
        }

        DiscoveryNode[] initialMembers =
        [
            .. list.Voters.Select(member => Nodes.Single(other => other.Name == member.Name)),
        ];
        bool mayFix =
            node.Name == list.Voters[0].Name
                ? initialMembers.All(initial => initial.Firm is { } firm && InitialCluster.AreEqual(firm, list))
                : initialMembers[0].Fixed is { } asked && InitialCluster.AreEqual(asked, list);
        if (node.Fixed is null && mayFix)
        {
            node.Fixed = list;
            node.Discovery.Pin(list);
        }

        if (initialMembers.All(initial => initial.Fixed is { } durable && InitialCluster.AreEqual(durable, list)))
        {
            FormedLists.Add(list);
            foreach (DiscoveryNode initial in initialMembers)
            {
                initial.Formed = list;
            }
        }
    }

    private PeerInfo Describe(DiscoveryNode node, DiscoveryNode sender)
    {
        PeerInfo self = new()
        {
            Name = node.Name,
            Stage = NodeStage.Discovering,
            Incarnation = (ulong)(Nodes.ToList().IndexOf(node) + 1),
            PeerAddress = $"{node.Name}:1",
            Expect = _expect,
        };
        if (node.Formed is { } formed)
        {
            return self with
            {
                Stage = NodeStage.Formed,
                Cluster = new ClusterId((ulong)FormedLists.IndexOf(formed) + 1),
                ClientAddress = $"http://{node.Name}",
            };
        }

        if (node.Fixed is { } durable)
        {
            return self with { Stage = NodeStage.Forming, InitialMembers = durable, IsFirm = true };
        }

        (Configuration? choice, bool isFirm) = node.Discovery.RespondToProbe(sender.Name, $"{sender.Name}:1", nowMs: 0);
        return self with { InitialMembers = choice, IsFirm = isFirm };
    }
}

/// <summary>One node of a <see cref="DiscoveryWorld"/>.</summary>
internal sealed class DiscoveryNode(string name, PeerDiscovery discovery)
{
    public string Name { get; } = name;

    public PeerDiscovery Discovery { get; } = discovery;

    public Queue<string>? ToAsk { get; set; }

    public string[] Shown { get; set; } = [];

    public List<ProbeResult> Responses { get; } = [];

    public HashSet<string> Asked { get; } = [];

    /// <summary>The nodes that it had asked when it last became firm.</summary>
    public string[] AskedBeforeFirm { get; set; } = [];

    public DiscoveryStep? Last { get; set; }

    /// <summary>The list that it is forming, or null.</summary>
    public Configuration? Firm { get; set; }

    /// <summary>The list that it is durably forming, or null.</summary>
    public Configuration? Fixed { get; set; }

    public Configuration? Formed { get; set; }
}
