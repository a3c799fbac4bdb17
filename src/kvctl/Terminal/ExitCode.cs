namespace RaftStore.Kvctl.Terminal;

/// <summary>The exit codes of <c>kvctl</c>.</summary>
internal static class ExitCode
{
    /// <summary>Success.</summary>
    public const int Ok = 0;

    /// <summary>The key does not exist, or there was nothing to delete.</summary>
    public const int NotFound = 1;

    /// <summary>The command line or the request is not valid.</summary>
    public const int Usage = 2;

    /// <summary>A condition did not hold, and nothing was changed.</summary>
    public const int ConditionFailed = 3;

    /// <summary>The cluster is unavailable, and nothing was changed. A retry may help.</summary>
    public const int Unavailable = 4;

    /// <summary>A write may or may not have been applied.</summary>
    public const int Unknown = 5;

    /// <summary>A check found an error.</summary>
    public const int CheckFailed = 6;

    /// <summary>The caller is not authenticated, or lacks a permission. Nothing was changed.</summary>
    public const int Denied = 7;
}
