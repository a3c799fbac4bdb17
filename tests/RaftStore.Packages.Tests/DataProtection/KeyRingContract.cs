using System.Security.Cryptography;
using System.Xml.Linq;
using Microsoft.AspNetCore.DataProtection;
using Microsoft.AspNetCore.DataProtection.KeyManagement;
using Microsoft.AspNetCore.DataProtection.Repositories;
using Microsoft.Extensions.Hosting;
using Microsoft.Extensions.Options;
using RaftStore.Client.Tests.Hosting;

namespace RaftStore.DataProtection.Tests;

/// <summary>What Data Protection needs from any repository.</summary>
public abstract class KeyRingContract
{
    protected string Ring { get; } = $"keys/{Guid.NewGuid():N}/";

    [Fact]
    public async Task Elements_OfAnyNameAndSize_AreAllKeptAndReturnedAsCopies()
    {
        using IHost host = await StartAsync(Ring, generatesKeys: false);
        IXmlRepository repository = RepositoryOf(host);
        Assert.Empty(repository.GetAllElements());
        (string Name, XElement Element)[] stored =
        [
            ("same", new("a", new XAttribute("text", "<ü&\">"), new XComment(" note "))),
            ("same", new(XName.Get("b", "urn:b"), "line\nbreak")),
            ("../x/y z", new("c")),
            ("", new("d")),
            (null!, new("e", new string('x', 200_000))),
        ];

        Array.ForEach(stored, item => repository.StoreElement(item.Element, item.Name));
        repository.GetAllElements().First().Add(new XElement("changed"));

        Assert.Equal(
            stored.Select(item => item.Element.ToString()),
            repository.GetAllElements().OrderBy(e => e.Name.LocalName).Select(e => e.ToString())
        );
    }

    [Fact]
    public async Task Hosts_OfOneRing_ReadEachOthersDataButAnotherRingCannot()
    {
        using IHost nested = await StartAsync(Ring + "nested/"),
            first = await StartAsync(Ring),
            second = await StartAsync(Ring);

        string cookie = ProtectorOf(first).Protect("cart");

        Assert.Equal("cart", ProtectorOf(second).Unprotect(cookie));
        Assert.Single(second.Get<IKeyManager>().GetAllKeys());
        Assert.Throws<CryptographicException>(() => ProtectorOf(nested).Unprotect(cookie));
    }

    [Fact]
    public async Task Hosts_StartingTogetherOnAnEmptyRing_ReadEachOthersData()
    {
        IHost[] hosts = await StartTogetherAsync();

        foreach (string cookie in hosts.Select(host => ProtectorOf(host).Protect("cart")).ToArray())
        {
            // The first attempt may only start the refresh that finds another host's key.
            await TestHosts.UntilAsync("all hosts read it", () =>
                hosts.All(host => Record.Exception(() => ProtectorOf(host).Unprotect(cookie)) is null)
            );
        }

        Array.ForEach(hosts, host => host.Dispose());
    }

    [Theory]
    [InlineData(false)]
    [InlineData(true)]
    public async Task Revocation_OnOneHost_IsObeyedByTheNext(bool revokesAll)
    {
        using IHost first = await StartAsync(Ring);
        string cookie = ProtectorOf(first).Protect("cart");
        IKeyManager keys = first.Get<IKeyManager>();
        if (revokesAll)
        {
            keys.RevokeAllKeys(DateTimeOffset.UtcNow, "leaked");
        }
        else
        {
            keys.RevokeKey(keys.GetAllKeys().Single().KeyId, "leaked");
        }

        using IHost second = await StartAsync(Ring);

        Assert.Contains(
            "revoked",
            Assert.Throws<CryptographicException>(() => ProtectorOf(second).Unprotect(cookie)).Message
        );
        Assert.Equal("new", ProtectorOf(second).Unprotect(ProtectorOf(second).Protect("new")));
    }

    [Fact]
    public async Task DeleteKeys_ExpiredAndRevokedKey_RemovesItWithItsRevocation()
    {
        using IHost host = await StartAsync(Ring);

        // XmlKeyManager has the members of IDeletableKeyManager, but does not implement it.
        var keys = (XmlKeyManager)host.Get<IKeyManager>();
        Assert.SkipWhen(
            !MustDelete && !keys.CanDeleteKeys,
            "This repository does not implement the optional IDeletableXmlRepository."
        );
        Guid current = keys.GetAllKeys().Single().KeyId;
        keys.RevokeKey(keys.CreateNewKey(DateTimeOffset.UtcNow.AddYears(-2), DateTimeOffset.UtcNow.AddYears(-1)).KeyId);

        Assert.True(keys.DeleteKeys(key => key.IsRevoked));

        Assert.Equal(current, (Guid)Assert.Single(RepositoryOf(host).GetAllElements()).Attribute("id")!);
    }

    protected virtual bool MustDelete => false;

    protected static IXmlRepository RepositoryOf(IHost host) =>
        host.Get<IOptions<KeyManagementOptions>>().Value.XmlRepository!;

    protected static IDataProtector ProtectorOf(IHost host) =>
        host.Get<IDataProtectionProvider>().CreateProtector("cookies");

    protected abstract void Persist(HostApplicationBuilder builder, IDataProtectionBuilder protection, string ring);

    protected Task<IHost[]> StartTogetherAsync() => Concurrently.RunAsync(4, _ => Task.Run(() => StartAsync(Ring)));

    protected Task<IHost> StartAsync(string ring, bool generatesKeys = true)
    {
        HostApplicationBuilder builder = TestHosts.Builder(connectionString: null);
        builder.Services.Configure<KeyManagementOptions>(options => options.AutoGenerateKeys = generatesKeys);
        Persist(builder, builder.Services.AddDataProtection().SetApplicationName("shop"), ring);
        return builder.StartAsync();
    }
}
