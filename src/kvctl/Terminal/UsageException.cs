namespace RaftStore.Kvctl.Terminal;

/// <summary>The command line is not valid. The message says why, in one line.</summary>
internal sealed class UsageException(string message) : Exception(message);
