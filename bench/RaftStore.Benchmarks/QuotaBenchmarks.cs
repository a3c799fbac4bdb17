using System.Text;
using BenchmarkDotNet.Attributes;
using RaftStore.Benchmarks.Support;
using RaftStore.Kv;
using RaftStore.Kv.Commands;
using RaftStore.Kv.Store;

namespace RaftStore.Benchmarks;

/// <summary>What the quotas of prefixes cost the state machine.</summary>
public class QuotaBenchmarks
{
    private const int Keys = 1_000_000;
    private const int Batch = 64;

    private KvStore _store = new();
    private long _index;
    private int _next;

    /// <summary>The number of tenants with a quota. The keys are spread evenly over these tenants.</summary>
    [Params(0, 1, 4000)]
    public int Quotas { get; set; }

    private byte[][] Puts { get; set; } = [];

    [GlobalSetup]
    public void Setup()
    {
        (_store, _index) = (new KvStore(), 0);
        Apply(SettingsCommand.Encode([new KvSettingChange(KvSetting.Find("quotaBytes")!, 400L * Keys)]));
        for (int tenant = 0; tenant < Quotas; tenant++)
        {
            Apply(new SetQuotaCommand(PrefixOf(tenant), MaxBytes: 1L << 40).Encode());
        }

        // The keys are put with two sizes in turn, so that every put changes a quota's usage.
        byte[] value = Payloads.Bytes(101, 1);
        Puts =
        [
            .. Enumerable
                .Range(0, 2 * Keys)
                .Select(number =>
                    PutCommand.Encode(
                        [.. PrefixOf(number % Keys % Math.Max(1, Quotas)), .. Payloads.Key(number % Keys)],
                        value.AsSpan(number / Keys)
                    )
                ),
        ];
        Array.ForEach(Puts, put => Apply(put));
    }

    /// <summary>Sixty-four puts published together, as in a batch.</summary>
    [Benchmark(OperationsPerInvoke = Batch)]
    public void PutInBatches()
    {
        for (int i = 0; i < Batch; i++, _next = (_next + 1) % Puts.Length)
        {
            Apply(Puts[_next]);
        }

        _store.Publish();
    }

    /// <summary>Sets a new quota on a million keys, and removes it.</summary>
    [Benchmark]
    public void SetOnAllKeys()
    {
        Apply(new SetQuotaCommand(default, MaxBytes: 1L << 40).Encode());
        Apply(new SetQuotaCommand(default).Encode());
    }

    private static byte[] PrefixOf(int tenant) => Encoding.ASCII.GetBytes($"tenants/{tenant:D4}/");

    // Cluster time passes so quickly that no tenant is slowed for its history.
    private void Apply(ReadOnlyMemory<byte> command) => _store.Apply(++_index, 2 * _index, command.Span);
}
