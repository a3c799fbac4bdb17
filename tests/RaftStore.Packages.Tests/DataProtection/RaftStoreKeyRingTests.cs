using System.Xml.Linq;
using Microsoft.AspNetCore.DataProtection;
using Microsoft.AspNetCore.DataProtection.KeyManagement;
using Microsoft.AspNetCore.DataProtection.Repositories;
using Microsoft.Extensions.Hosting;
using RaftStore.Client.Tests.Hosting;
using RaftStore.Testing.Tests.Support;

namespace RaftStore.DataProtection.Tests;

/// <summary>The contract, and what RaftStore's repository promises beyond it.</summary>
public sealed class RaftStoreKeyRingTests(SingleNode node) : KeyRingContract
{
    private string _connectionString = node.Cluster.ConnectionString;

    protected override bool MustDelete => true;

    [Fact]
    public async Task Hosts_StartingTogetherWithOnlyThePrefixPermitted_CreateOneKey()
    {
        await using RaftStoreTestCluster cluster = await RaftStoreTestCluster.StartAsync(1);
        _connectionString = await cluster.RestrictAsync(Ring, "readwrite");

        IHost[] hosts = await StartTogetherAsync();

        Assert.All(hosts, host => Assert.DoesNotContain("could not be loaded", host.Get<LineLogger>().ToString()));
        Assert.Single(hosts[0].Get<IKeyManager>().GetAllKeys());
        Array.ForEach(hosts, host => host.Dispose());
    }

    [Fact]
    public async Task Host_WhileTheStoreIsDown_StartsAndLoadsTheRingLater()
    {
        await using RaftStoreTestCluster cluster = await RaftStoreTestCluster.StartAsync(1);
        _connectionString = cluster.ConnectionString + ";Timeout=1s";
        await cluster.Nodes[0].KillAsync();

        using IHost host = await StartAsync(Ring);
        await cluster.Nodes[0].RestartAsync();

        await host.LoggedAsync("could not be loaded");
        await TestHosts.UntilAsync("the ring works", () =>
            Record.Exception(() => ProtectorOf(host).Protect("cart")) is null
        );
    }

    [Fact]
    public async Task Elements_StoredTwiceOrDamaged_AreKeptOnceOrNamed()
    {
        using IHost host = await StartAsync(Ring, generatesKeys: false);
        IXmlRepository repository = RepositoryOf(host);

        repository.StoreElement(new XElement("key"), "key-1");
        repository.StoreElement(new XElement("key"), "key-1");
        Assert.Single(repository.GetAllElements());
        await node.Client.PutAsync(Ring + "revocation-1", "<revoc");

        Assert.Contains(
            Ring + "revocation-1",
            Assert.Throws<InvalidOperationException>(repository.GetAllElements).Message
        );
    }

    [Theory]
    [InlineData("leaked\r\non Monday\r")]
    [InlineData(" \t\n ")]
    [InlineData("ü😀 ]]> &amp; \u0085\u2028")]
    public async Task Elements_WithAnyWhitespace_AreReadBackExactly(string text)
    {
        using IHost host = await StartAsync(Ring, generatesKeys: false);

        RepositoryOf(host).StoreElement(new XElement("reason", new XAttribute("text", text), text), "\uD800/ü");

        XElement read = Assert.Single(RepositoryOf(host).GetAllElements());
        Assert.Equal((text, text), (read.Value, read.Attribute("text")!.Value));
    }

    [Fact]
    public async Task DeleteElements_OneIsGoneAndOneWasChanged_StopsAtTheChangedOne()
    {
        using IHost host = await StartAsync(Ring, generatesKeys: false);
        var repository = (IDeletableXmlRepository)RepositoryOf(host);
        await node
            .Client.Txn()
            .Put(Ring + "a", "<a>4</a>")
            .Put(Ring + "b", "<b>3</b>")
            .Put(Ring + "c", "<c>2</c>")
            .Put(Ring + "d", "<d>1</d>")
            .CommitAsync();

        bool deletedAll = repository.DeleteElements(candidates =>
        {
            candidates.ToList().ForEach(candidate => candidate.DeletionOrder = (int)candidate.Element);
            node.Client.Txn().Delete(Ring + "d").Put(Ring + "b", "<changed/>").CommitAsync().GetAwaiter().GetResult();
        });

        Assert.False(deletedAll);
        Assert.Equal(["a", "changed"], repository.GetAllElements().Select(element => element.Name.LocalName));
    }

    protected override void Persist(HostApplicationBuilder builder, IDataProtectionBuilder protection, string ring)
    {
        builder.AddKeyedRaftStoreClient("keys", options => options.ApplyConnectionString(_connectionString));
        protection.PersistKeysToRaftStore(ring, clientKey: "keys");
    }
}
