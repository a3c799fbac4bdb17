using RaftStore.Kvctl.Migration;
using RaftStore.Kvctl.Terminal;

namespace RaftStore.Kvctl.Tests.Migration;

/// <summary>etcdctl 3.5.30 takes the password from <c>ETCDCTL_USER</c> or from <c>ETCDCTL_PASSWORD</c>.</summary>
public sealed class EtcdCredentialsTests
{
    [Theory]
    [InlineData("root:a:b", null, "root:a:b")]
    [InlineData("root", "a:b", "root:a:b")]
    [InlineData(null, "unused", null)]
    public void Read_UserAndPassword_AreCombined(string? user, string? password, string? expected) => Assert.Equal(expected, Read(user, password).User);

    [Fact]
    public void Read_UserWithoutPassword_SaysHowToGiveOne() =>
        Assert.Contains("ETCDCTL_PASSWORD", Assert.Throws<UsageException>(() => Read("root", password: null)).Message);

    private static EtcdCredentials Read(string? user, string? password) =>
        EtcdCredentials.Read(name => name switch { "ETCDCTL_USER" => user, "ETCDCTL_PASSWORD" => password, _ => null });
}
