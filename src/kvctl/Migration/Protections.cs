using Grpc.Core;
using RaftStore.Etcd;

namespace RaftStore.Kvctl.Migration;

/// <summary>What protects a store's keys. A mirror's checkpoint stores these names.</summary>
[Flags]
internal enum Protections
{
    None = 0,
    Tls = 1 << 0,

    /// <summary>The store refuses connections without a client certificate.</summary>
    ClientCertificates = 1 << 1,

    /// <summary>The store checks users and their permissions.</summary>
    Authentication = 1 << 2,
}

/// <summary>Finds out whether a copy is less protected than its source. It needs no permission.</summary>
internal static class ProtectionCheck
{
    /// <summary>Asks a store how it is protected.</summary>
    /// <exception cref="EtcdException">The store does not respond.</exception>
    public static async Task<Protections> ReadAsync(IEtcdClient store, CancellationToken cancellationToken) =>
        await store.ReadTransportAsync(cancellationToken) | (await HasAuthenticationAsync(store, cancellationToken) ? Protections.Authentication : 0);

    /// <summary>Returns one warning for each protection that the source has and the destination lacks.</summary>
    /// <exception cref="EtcdException">The destination does not respond.</exception>
    public static async Task<List<string>> WarningsAsync(Protections source, IEtcdClient destination, CancellationToken cancellationToken)
    {
        Protections kept = source == Protections.None ? source : await ReadAsync(destination, cancellationToken);
        Protections lost = source & ~kept;
        List<string> warnings = [];
        if (lost.HasFlag(Protections.Authentication))
        {
            warnings.Add($"warning: the source has authentication, but {destination.Name} does not, so anybody who can connect can read and change the copy. "
                + "Make sure that it has the users and roles, with their passwords, and run kvctl auth enable, or for etcd, etcdctl auth enable");
        }
        else if (lost.HasFlag(Protections.ClientCertificates) && !kept.HasFlag(Protections.Authentication))
        {
            warnings.Add($"warning: the source requires a client certificate, but {destination.Name} does not, so anybody who can connect can read and change "
                + "the copy. Start its nodes with --tls-client-ca and --tls-client-auth required, or enable authentication");
        }

        if (lost.HasFlag(Protections.Tls))
        {
            warnings.Add($"warning: the source uses TLS, but {destination.Name} does not, so the keys cross the network unencrypted. Use an https address");
        }

        return warnings;
    }

    private static async Task<bool> HasAuthenticationAsync(IEtcdClient store, CancellationToken cancellationToken)
    {
        try
        {
            return (await store.CallAsync(EtcdMethods.AuthStatus, new EmptyRequest(), cancellationToken)).Enabled;
        }
        catch (EtcdException e) when (e.IsDenied)
        {
            // etcd 3.5.30 tells only root.
            return true;
        }
        catch (EtcdException e) when (e.Code == StatusCode.Unimplemented)
        {
            // etcd 3.4 lacks the method, but the error of a login without a name tells the same.
            try
            {
                await store.CallAsync(EtcdMethods.Authenticate, new AuthenticateRequest(), cancellationToken);
                return true;
            }
            catch (EtcdException login) when (login.IsDenied || login.Code is StatusCode.FailedPrecondition or StatusCode.Unimplemented)
            {
                return login.IsDenied;
            }
        }
    }
}
