namespace RaftStore.Server.Hosting;

/// <summary>Log lines of the server's start and stop: event ids 1000 to 1099. The ids are stable.</summary>
internal static partial class ServerLog
{
    [LoggerMessage(1000, LogLevel.Information, "RaftStore {Version}: starting node {Name} with data in {DataPath}")]
    public static partial void Starting(ILogger logger, string version, string name, string dataPath);

    [LoggerMessage(1001, LogLevel.Information, "Serving clients on {Addresses}")]
    public static partial void Listening(ILogger logger, string addresses);

    [LoggerMessage(1002, LogLevel.Information, "Stopping: finishing open requests")]
    public static partial void Stopping(ILogger logger);

    [LoggerMessage(1003, LogLevel.Information, "Stopped in term {Term} at applied index {AppliedIndex}")]
    public static partial void Stopped(ILogger logger, long term, long appliedIndex);

    [LoggerMessage(
        1004,
        LogLevel.Warning,
        "Other machines can reach this node, and it has neither TLS nor authentication: anyone who reaches it can read and write everything"
    )]
    public static partial void Insecure(ILogger logger);

    [LoggerMessage(1005, LogLevel.Debug, "The start failed")]
    public static partial void StartFailed(ILogger logger, Exception exception);

    [LoggerMessage(
        1008,
        LogLevel.Warning,
        "This node is not meant for production, which needs Linux and a disk. It stores its data through {FileSystem}, and may lose it in a power cut"
    )]
    public static partial void NotForProduction(ILogger logger, string fileSystem);
}
