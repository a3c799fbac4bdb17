using System.Net;
using RaftStore.Services.Auth;

namespace RaftStore.Services.Limits;

/// <summary>The key of a per-client limit: an account, or the address of an unauthenticated client.</summary>
/// <param name="Account">The number of the account; 0 for none.</param>
/// <param name="Address">The address; null for an account, which may use several.</param>
internal readonly record struct ClientId(long Account, IPAddress? Address)
{
    /// <summary>The client of a request.</summary>
    public static ClientId Of(Caller caller) => caller.IsKnown ? new ClientId(caller.Account, null) : OfAddress(caller.From);

    /// <summary>A client of which only the address is known.</summary>
    public static ClientId OfAddress(IPAddress? address) => new(0, address ?? IPAddress.None);
}
