using System.Text;
using RaftStore.Kv;
using RaftStore.Kv.Reads;
using RaftStore.Kv.Store;

namespace RaftStore.Kvctl.Tests.Fakes;

/// <summary>The real state machine behind the fake servers, with a copy of every revision. Keys and values are Latin-1 strings.</summary>
/// <param name="nowMs">The cluster time.</param>
internal class RecordedStore(Func<long> nowMs) : IDisposable
{
    private readonly Dictionary<long, Dictionary<string, KvItem>> _history = new() { [1] = [] };

    public long Revision => Store.Current.Revision;

    public Dictionary<string, KvItem> Keys => At(Revision);

    /// <summary>Runs after every new revision.</summary>
    public Action OnRevision { get; set; } = () => { };

    protected KvStore Store { get; } = new();

    protected long NowMs => nowMs();

    public static byte[] Bytes(string text) => Encoding.Latin1.GetBytes(text);

    public static string Text(ReadOnlyMemory<byte> bytes) => Encoding.Latin1.GetString(bytes.Span);

    /// <summary>The keys at a revision, even if the store has compacted it.</summary>
    public Dictionary<string, KvItem> At(long revision) => _history[revision];

    public KvResult Apply(ReadOnlyMemory<byte> command)
    {
        KvResult result = Store.Apply(Store.Current.AppliedIndex + 1, NowMs, command.Span);
        Store.Publish();
        if (!_history.ContainsKey(Revision))
        {
            using KvReader reader = Store.Current.OpenReader();
            _history[Revision] = reader.Read(new RangeQuery(KeyRange.From(default))).Items()
                .ToDictionary(item => Text(item.Key), item => item with { Key = item.Key.ToArray(), Value = item.Value.ToArray() });
            OnRevision();
        }

        return result;
    }

    public void Dispose() => Store.Dispose();
}
