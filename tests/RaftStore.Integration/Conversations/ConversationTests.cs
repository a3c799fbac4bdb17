using RaftStore.TestKit.Conversations;

namespace RaftStore.Integration.Conversations;

/// <summary>
/// The long run of <see cref="ConversationFuzzer"/>. It has three nodes, so that followers are hit too.
/// </summary>
public sealed class ConversationTests(ITestOutputHelper output)
{
    [Fact]
    public async Task SecuredCluster_RandomConversations_IsUnharmed()
    {
        using LoopbackCluster cluster = await LoopbackCluster.StartSecuredAsync(3, ConversationFuzzer.ServerFlags);
        ConversationFuzzer fuzzer = new(cluster, Knobs.Seed, waves: 48, output.WriteLine);

        await fuzzer.RunAsync(TimeSpan.FromSeconds(Knobs.Number("CONVERSATION_SECONDS") ?? 1800));
    }
}
