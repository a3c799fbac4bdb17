using System.Text;
using RaftStore.Kv;
using RaftStore.Kv.Reads;
using RaftStore.Kv.Store;

namespace RaftStore.Kvctl.Tests.Fakes;

/// <summary>
/// The real state machine behind the fake servers, with a copy of every revision. Keys and values are Latin-1 strings.
/// </summary>
internal sealed class RecordedStore : IDisposable
{
    private readonly KvStore _store = new();
    private readonly Dictionary<long, Dictionary<string, StoredItem>> _history = new() { [1] = [] };

    public long Revision => _store.Current.Revision;

    public Dictionary<string, StoredItem> Keys => At(Revision);

    public static byte[] Bytes(string text) => Encoding.Latin1.GetBytes(text);

    public static string Text(ReadOnlyMemory<byte> bytes) => Encoding.Latin1.GetString(bytes.Span);

    /// <summary>The keys at a revision.</summary>
    public Dictionary<string, StoredItem> At(long revision) => _history[revision];

    public void Apply(ReadOnlyMemory<byte> command)
    {
        _store.Apply(_store.Current.AppliedIndex + 1, 0, command.Span);
        _store.Publish();
        if (!_history.ContainsKey(Revision))
        {
            using KvReader reader = _store.Current.OpenReader();
            _history[Revision] = reader
                .Read(new RangeQuery(KvRange.From(default)))
                .Items()
                .ToDictionary(
                    item => Text(item.Key),
                    item => item with { Key = item.Key.ToArray(), Value = item.Value.ToArray() }
                );
        }
    }

    public void Dispose() => _store.Dispose();
}
