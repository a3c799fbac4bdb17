using RaftStore.Kv.Commands;
using RaftStore.Simulation.Time;

namespace RaftStore.Simulation.Retentions;

/// <summary>Draws the commands of a small, often full store whose prefixes get, change and lose retentions.</summary>
internal sealed class RetentionCommands(RandomStream random)
{
    public const int QuotaBytes = 128 << 10;

    private static readonly string[] Prefixes = ["a/", "a/", "a/", "b/", "b/", "a/1", "c/", "flood/", ""];
    private int _values;

    public string NextPrefix() => Prefixes[random.Below(Prefixes.Length)];

    /// <summary>A revision up to the given one, which is recent more often than not.</summary>
    public long NextRevision(long newest) => Math.Max(1, newest - random.Below(1 << (int)random.Between(1, 9)));

    public string? NextMessage() => random.OneIn(3) ? $"message {_values}" : null;

    /// <param name="revision">The store's revision.</param>
    public IKvCommand Next(long revision) =>
        random.Below(200) switch
        {
            < 70 => Transaction(Write),
            < 85 => Transaction(Write, Write, Write),
            < 90 => Transaction(operations =>
                operations.Delete(new DeleteRangeCommand(KvRange.Prefix(Bytes(NextPrefix()))))
            ),
            < 130 => Put($"flood/{random.Below(3)}", bytes: 3000),
            < 145 => Put($"flood/fill{random.Below(12):x}", bytes: 12_000),
            < 155 => new CompactCommand(revision - random.Below(2)),
            < 165 => new RevertCommand(Bytes(NextPrefix()), NextRevision(revision)),
            < 190 => RevertCommand.Undo(Bytes(random.OneIn(2) ? "" : NextPrefix()), NextRevision(revision)),
            < 196 => new SetRetentionCommand(
                Bytes(NextPrefix()),
                random.OneIn(3) ? 1000 : 1_000_000,
                random.Between(1, 30_000)
            ),
            < 198 => new SetRetentionCommand(Bytes(NextPrefix())),
            _ => new CompactCommand(NextRevision(revision), Bytes(NextPrefix())),
        };

    private static byte[] Bytes(string text) => Encoding.ASCII.GetBytes(text);

    private static KvTransaction Transaction(params Action<KvOperations>[] steps)
    {
        KvOperations operations = new();
        Array.ForEach(steps, step => step(operations));
        return new([], operations, new KvOperations());
    }

    private KvTransaction Put(string key, int bytes)
    {
        // Zeros are compressed, and random bytes are not.
        byte[] value = [.. Bytes($"value {++_values}."), .. new byte[bytes]];
        for (int i = value.Length - bytes; i < value.Length && _values % 3 > 0; i++)
        {
            value[i] = (byte)random.Below(256);
        }

        return Transaction(operations => operations.Put(new PutCommand(Bytes(key), value)));
    }

    private void Write(KvOperations operations)
    {
        // The keys of one transaction differ.
        byte[] key = Bytes($"{"aabc"[random.Below(4)]}/{random.Below(4)}{operations.Count}");
        if (random.OneIn(4))
        {
            operations.Delete(new DeleteCommand(key));
        }
        else
        {
            operations.Put(new PutCommand(key, Bytes($"value {++_values}.".PadRight(random.OneIn(4) ? 600 : 0))));
        }
    }
}
