namespace RaftStore.Server.Api.Etcd;

/// <summary>The context of one call of etcd's API, through gRPC or JSON.</summary>
/// <param name="Service">The caller, and the permission that the method requires.</param>
/// <param name="Cancelled">Cancelled when the client disconnects.</param>
internal readonly record struct EtcdCall(ServiceCall Service, CancellationToken Cancelled)
{
    /// <summary>The context for calls to the services, with etcd's rules for passwords and for waiting.</summary>
    public ServiceCall Service { get; init; } = Service with { Caller = Service.Caller with { SurvivesPasswordChange = true }, WaitsForLeader = true };

    /// <summary>The HTTP request. Only if it is set may the response have <see cref="DeferredItems"/>. Null for the server's internal calls.</summary>
    public HttpContext? Http { get; init; }
}
