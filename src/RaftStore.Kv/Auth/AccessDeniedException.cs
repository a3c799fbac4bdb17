namespace RaftStore.Kv.Auth;

/// <summary>The caller may not read a key. This exception is thrown before the key is looked up.</summary>
public sealed class AccessDeniedException(bool isAuthenticated)
    : Exception(isAuthenticated ? "The caller may not read these keys." : "Only callers with a name may read keys.")
{
    /// <summary>False if the caller is anonymous.</summary>
    public bool IsAuthenticated => isAuthenticated;
}
