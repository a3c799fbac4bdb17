using System.Net;

namespace RaftStore.Cluster.Overload;

/// <summary>Who gets a share of a node: an account, or an address without a login.</summary>
/// <param name="Account">The account's number; 0 without a login.</param>
/// <param name="Name">The account's name; null without a login.</param>
/// <param name="Address">The client's address; null with a login.</param>
internal readonly record struct ClientId(long Account, string? Name, IPAddress? Address)
{
    public bool HasLogin => Account != 0;

    /// <summary>A client that is known only by its address.</summary>
    public static ClientId OfAddress(IPAddress? address) => new(Account: 0, Name: null, address ?? IPAddress.None);

    /// <summary>The client as operators see it.</summary>
    public override string ToString() => HasLogin ? $"account {Name}" : $"address {Address}";
}
