using System.Net;

namespace RaftStore.Server.Connections;

/// <summary>Log lines about clients: event ids 1100 to 1199. The ids are stable.</summary>
internal static partial class ClientLog
{
    [LoggerMessage(
        1101,
        LogLevel.Warning,
        "Closed the HTTP/2 connection from {Client}: it sent over {Limit} useless frames in a second. If it is your client, use longer deadlines"
    )]
    public static partial void Flood(ILogger logger, EndPoint? client, int limit);

    [LoggerMessage(
        1102,
        LogLevel.Warning,
        "The limit of {Limit} connections is reached ({Source}), and {Address} holds {Held}. Connections are closed, {Closed} so far. "
            + "Make that client reuse its connections, or raise the limit"
    )]
    public static partial void ConnectionLimit(
        ILogger logger,
        int limit,
        string source,
        IPAddress address,
        int held,
        long closed
    );

    [LoggerMessage(
        1103,
        LogLevel.Warning,
        "Closed the connection from {Client}, and {Others} more since the last such line: it held memory that is needed. "
            + "Make that client open fewer connections, watches and requests at once, or raise --max-memory"
    )]
    public static partial void Evicted(ILogger logger, EndPoint? client, long others);
}
