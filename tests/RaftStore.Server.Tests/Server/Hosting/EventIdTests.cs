using System.Reflection;
using Microsoft.Extensions.Logging;
using RaftStore.Client;
using RaftStore.Cluster.Hosting;
using RaftStore.Daemon;

namespace RaftStore.Server.Tests.Hosting;

public sealed class EventIdTests
{
    [Theory]
    [InlineData(typeof(NodeHost), typeof(Services.Status.NodeGate), typeof(RaftStoreServer), typeof(NodeFailure))]
    [InlineData(typeof(RaftStoreClient))]
    public void LogMessages_OfOneProgram_HaveTheirOwnEventIds(params Type[] parts)
    {
        (int Id, string Method)[] messages =
        [
            .. parts
                .SelectMany(type => type.Assembly.GetTypes())
                .SelectMany(type =>
                    type.GetMethods(
                        BindingFlags.Static | BindingFlags.Public | BindingFlags.NonPublic | BindingFlags.DeclaredOnly
                    )
                )
                .Select(method =>
                    (
                        method.GetCustomAttribute<LoggerMessageAttribute>()?.EventId ?? 0,
                        $"{method.DeclaringType!.Name}.{method.Name}"
                    )
                )
                .Where(message => message.Item1 != 0),
        ];

        Assert.True(messages.Length > 20, $"only {messages.Length} log messages were found");
        Assert.Empty(
            messages
                .GroupBy(message => message.Id)
                .Where(group => group.Count() > 1)
                .Select(group => string.Join(" and ", group))
        );
    }
}
