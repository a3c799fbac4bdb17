using RaftStore.Kv;
using RaftStore.Kv.Commands;
using RaftStore.Kv.Store;

namespace RaftStore.TestKit;

/// <summary>Builds commands, and applies them to a store without a log.</summary>
public static class StoreWriting
{
    /// <summary>The command that changes one replicated setting.</summary>
    public static byte[] Setting(string name, long value) =>
        SettingsCommand.Encode([new KvSettingChange(KvSetting.Find(name)!, value)]);

    /// <summary>A transaction without comparisons.</summary>
    public static KvTransaction ToTransaction(this KvOperations operations) => new([], operations, new KvOperations());

    public static byte[] ToBytes<TCommand>(this TCommand command)
        where TCommand : IKvCommand, allows ref struct => command.Encode().ToArray();

    /// <summary>Applies a command as the entry after the last published one, and publishes it.</summary>
    public static KvResult ApplyNext(this KvStore store, ReadOnlySpan<byte> command, long clusterTimeMs = 0)
    {
        KvResult result = store.Apply(store.Current.AppliedIndex + 1, clusterTimeMs, command);
        store.Publish();
        return result;
    }

    extension(DeleteRangeCommand)
    {
        public static byte[] Encode(KvRange range, bool wantsPrevious = false) =>
            new DeleteRangeCommand(range, wantsPrevious).ToBytes();
    }
}
