using RaftStore.Services.Auth;

namespace RaftStore.Services.Etcd;

/// <summary>The call that carries a <see cref="WatchSession"/>.</summary>
/// <param name="Service">The caller.</param>
/// <param name="IsGrpc">True for gRPC, and false for the JSON gateway.</param>
/// <param name="Cancelled">Cancelled when the client disconnects.</param>
internal readonly record struct WatchCall(ServiceCallContext Service, bool IsGrpc, CancellationToken Cancelled);
