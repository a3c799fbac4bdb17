using RaftStore.Kv.Commands;
using RaftStore.Simulation.Model;
using RaftStore.Simulation.Time;

namespace RaftStore.Simulation.Clients;

/// <summary>
/// Generates requests that set and remove nested quotas, and writes that compete for their space. The responses and the
/// quota usage are checked against the reference model. No other workload uses this workload's keys.
/// </summary>
internal sealed class QuotaWorkload(ulong seed)
{
    private const int MaxValueBytes = 60;

    private static readonly byte[][] Prefixes = [.. new[] { "q/", "q/a", "q/b" }.Select(Encoding.ASCII.GetBytes)];

    private readonly RandomStream _random = new(seed, "quotas");

    /// <summary>Draws a request to send instead of the next ordinary one; null to send the ordinary one.</summary>
    /// <remarks>
    /// One seed in 14 uses quotas. Do not change which seeds use quotas, because the seeds recorded in tests would then
    /// produce different runs.
    /// </remarks>
    public SimulatedRequest? Draw() =>
        seed % 28 is 10 or 17 && _random.OneIn(3)
            ? new(RequestKind.Quota, null, "quota", DrawCommand().ToArray())
            : null;

    private ReadOnlyMemory<byte> DrawCommand() =>
        _random.Below(16) switch
        {
            0 => new SetQuotaCommand(DrawPrefix()).Encode(),
            1 => new SetQuotaCommand(DrawPrefix(), MaxBytes: _random.Below(4 * MaxValueBytes)).Encode(),
            2 => new SetQuotaCommand(DrawPrefix(), MaxKeys: _random.Below(5)).Encode(),
            3 => DeleteCommand.Encode(DrawKey()),
            4 => PutCommand.Encode(DrawKey(), DrawValue(), lease: LeaseBinding.WithTtl(1000)),

            // The same idempotency key always gets the same command, so every reuse of the key is a retry.
            5 when _random.Below(40) is var number => Guards.Once(
                $"quota{number}",
                PutCommand.Encode(Prefixes[number % 3], new byte[number])
            ),
            < 11 => PutCommand.Encode(DrawKey(), DrawValue()),
            _ => DrawTransaction(mayNest: true).Encode(),
        };

    private KvTransaction DrawTransaction(bool mayNest)
    {
        KvOperations operations = new();
        for (long left = _random.Between(1, 4); left > 0; left--)
        {
            switch (_random.Below(8))
            {
                case 0 when mayNest:
                    operations.Transact(DrawTransaction(mayNest: false));
                    break;
                case 1:
                    operations.Delete(new DeleteRangeCommand(KvRange.Prefix(DrawPrefix())));
                    break;
                case 2 or 3:
                    operations.Delete(new DeleteCommand(DrawKey()));
                    break;
                default:
                    operations.Put(new PutCommand(DrawKey(), DrawValue()));
                    break;
            }
        }

        return new KvTransaction([], operations, new KvOperations());
    }

    private byte[] DrawPrefix() => Prefixes[_random.Below(Prefixes.Length)];

    private byte[] DrawKey() => [.. DrawPrefix(), (byte)('0' + _random.Below(3))];

    private byte[] DrawValue() => new byte[_random.Below(MaxValueBytes)];
}
