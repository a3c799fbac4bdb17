namespace RaftStore.Kvctl.Terminal;

/// <summary>The command line is not valid. The exception's message explains the mistake in one line.</summary>
internal sealed class UsageException(string message) : Exception(message);
