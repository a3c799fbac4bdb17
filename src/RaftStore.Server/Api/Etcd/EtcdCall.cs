using RaftStore.Services.Auth;

namespace RaftStore.Server.Api.Etcd;

/// <summary>A call of etcd's API, through gRPC or JSON.</summary>
/// <param name="Service">The call to the service, with the caller and the right that the method needs.</param>
/// <param name="Cancelled">Cancelled when the client has gone.</param>
internal readonly record struct EtcdCall(ServiceCall Service, CancellationToken Cancelled)
{
    /// <summary>The call to the service.</summary>
    public ServiceCall Service { get; init; } = Service with { Caller = Service.Caller with { SurvivesPasswordChange = true }, WaitsForLeader = true };

    /// <summary>The request that the response goes to, which may then have <see cref="DeferredItems"/>. Null for a call that the server makes itself.</summary>
    public HttpContext? Http { get; init; }
}
