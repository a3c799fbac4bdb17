using Grpc.Core;

namespace RaftStore.Kvctl.Migration;

/// <summary>A store refused a call, or did not answer.</summary>
/// <param name="message">Names the store, and says what is wrong.</param>
/// <param name="code">The reason.</param>
internal sealed class EtcdException(string message, StatusCode code) : Exception(message)
{
    /// <summary>The reason.</summary>
    public StatusCode Code { get; } = code;

    /// <summary>True if the caller is not logged in, or not permitted. etcd reports a missing or wrong login as an invalid argument.</summary>
    public bool IsDenied => Code is StatusCode.PermissionDenied or StatusCode.Unauthenticated
        || Message.Contains("user name is empty", StringComparison.Ordinal) || Message.Contains("authentication failed", StringComparison.Ordinal);
}
