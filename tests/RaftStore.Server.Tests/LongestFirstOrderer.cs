using RaftStore.EndToEnd.Tests;
using RaftStore.Kvctl.Tests.Admin;
using RaftStore.Kvctl.Tests.History;
using RaftStore.Server.Tests.Connections;
using RaftStore.Server.Tests.Fuzzing;
using RaftStore.Services.Tests.Backup;
using RaftStore.Services.Tests.Issuers;
using Xunit.Sdk;
using Xunit.v3;

namespace RaftStore.Server.Tests;

/// <summary>
/// Starts the longest classes first, so that none of them runs alone at the end. The others follow in random order.
/// </summary>
internal sealed class LongestFirstOrderer : ITestCollectionOrderer
{
    /// <summary>The classes that take about half a minute or more. <c>scripts/test.sh</c> prints the slowest.</summary>
    private static readonly Type[] Longest =
    [
        typeof(HealthTests),
        typeof(UnreadStreamsTests),
        typeof(MembershipTests),
        typeof(BackupSchedulerTests),
        typeof(StatusCommandTests),
        typeof(UndoTests),
        typeof(JwtTests),
        typeof(ConversationTests),
        typeof(FailoverTests),
        typeof(DiscoveryTests),
        typeof(SlowDiskTests),
    ];

    public IReadOnlyCollection<TCollection> OrderTestCollections<TCollection>(
        IReadOnlyCollection<TCollection> testCollections
    )
        where TCollection : ITestCollection
    {
        IReadOnlyCollection<TCollection> shuffled = DefaultTestCollectionOrderer.Instance.OrderTestCollections(
            testCollections
        );
        return [.. shuffled.OrderByDescending(collection => IsLong(collection.TestCollectionDisplayName))];
    }

    /// <summary>A class without a named collection gets one of its own, whose display name holds the class's.</summary>
    private static bool IsLong(string collectionName) => Longest.Any(type => collectionName.Contains(type.FullName!));
}
