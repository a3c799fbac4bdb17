using System.Net;
using System.Net.Sockets;
using RaftStore.Cluster.Bootstrap;
using RaftStore.Cluster.Settings;

namespace RaftStore.Cluster.Tests.Bootstrap;

public sealed class DnsServerResolverTests
{
    [Fact]
    public void Resolve_IPv4AndIPv6_GivesAll()
    {
        using DnsResponder server = new();
        server.Show("db.example", "127.0.0.1", "127.0.0.2", "::1");

        Assert.Equal(
            ["127.0.0.1", "127.0.0.2", "::1"],
            Texts(new DnsServerResolver(server.EndPoint).Resolve("db.example"))
        );
    }

    [Fact]
    public void Resolve_NameChanged_GivesTheNewAddresses()
    {
        using DnsResponder server = new();
        DnsServerResolver resolver = new(server.EndPoint);
        server.Show("db.example", "127.0.0.1");
        Assert.Equal(["127.0.0.1"], Texts(resolver.Resolve("db.example")));

        server.Show("db.example", "127.0.0.1", "127.0.0.2");

        Assert.Equal(["127.0.0.1", "127.0.0.2"], Texts(resolver.Resolve("db.example")));
    }

    [Fact]
    public void Resolve_UnknownName_NamesTheServer()
    {
        using DnsResponder server = new();

        SocketException refusal = Assert.Throws<SocketException>(() =>
            new DnsServerResolver(server.EndPoint).Resolve("other.example")
        );

        Assert.StartsWith($"{server.EndPoint} has no address for other.example", refusal.Message);
    }

    [Fact]
    public void Resolve_NoAnswer_SaysSo()
    {
        DnsServerResolver resolver = new(new IPEndPoint(IPAddress.Loopback, 9));

        Assert.StartsWith(
            "the DNS server 127.0.0.1:9 does not respond",
            Assert.Throws<SocketException>(() => resolver.Resolve("db.example")).Message
        );
    }

    [Fact]
    public void Resolve_DamagedAnswers_AreReadOrRefused()
    {
        Random random = new(7);
        using DnsResponder server = new();
        server.Show("db.example", "127.0.0.1", "127.0.0.2", "::1");
        server.Spoil = answer =>
        {
            // The first two bytes identify the question.
            byte[] damaged = random.Next(4) == 0 ? answer[..random.Next(2, answer.Length)] : answer;
            for (int flips = random.Next(1, 5); flips > 0 && damaged.Length > 2; flips--)
            {
                damaged[random.Next(2, damaged.Length)] = (byte)random.Next(256);
            }

            return damaged;
        };
        DnsServerResolver resolver = new(server.EndPoint);
        int refused = 0;
        for (int round = 0; round < 1_000; round++)
        {
            try
            {
                resolver.Resolve("db.example");
            }
            catch (SocketException)
            {
                refused++;
            }
        }

        Assert.InRange(refused, 1, 999);
    }

    [Theory]
    [InlineData("db", true)]
    [InlineData("db.example.", true)]
    [InlineData("", false)]
    [InlineData("a..b", false)]
    [InlineData("täglich", false)]
    public void DiscoveryTarget_InvalidDnsName_IsRefused(string name, bool isTarget) =>
        Assert.Equal(isTarget, DiscoveryTarget.TryParse($"dns://{name}:7500") is not null);

    private static IEnumerable<string> Texts(IEnumerable<IPAddress> addresses) =>
        addresses.Select(address => address.ToString());
}
