namespace RaftStore.Kv.Auth;

/// <summary>A view was asked for a key that its reader may not read. Nothing about the key has been looked up.</summary>
public sealed class AccessDeniedException(bool isKnown)
    : Exception(isKnown ? "The caller may not read these keys." : "Only callers with a name may read keys.")
{
    /// <summary>False if the caller has no name.</summary>
    public bool IsAuthenticated => isKnown;
}
