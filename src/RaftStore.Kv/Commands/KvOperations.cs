namespace RaftStore.Kv.Commands;

/// <summary>
/// The operations of one branch of a transaction, in order. Each operation sees the writes of the earlier operations.
/// </summary>
public sealed class KvOperations
{
    // A nested transaction is encoded only as a part of the outermost one, or each level would keep a copy.
    private readonly List<(ReadOnlyMemory<byte> Command, KvTransaction? Nested)> _commands = [];

    /// <summary>The number of operations in this branch.</summary>
    public int Count => _commands.Count;

    /// <summary>
    /// False if an operation had an empty or overlong key. An operation with an invalid key is not added.
    /// </summary>
    public bool HasValidKeys { get; private set; } = true;

    /// <summary>The length of the longest value, in bytes.</summary>
    public int ValueBytes { get; private set; }

    /// <summary>True if no operation can change anything.</summary>
    public bool OnlyReads { get; private set; } = true;

    /// <summary>The number of operations and comparisons, including those of nested transactions.</summary>
    internal int Parts { get; private set; }

    /// <summary>
    /// How many of the operations and comparisons in <see cref="Parts"/> may touch more than one key.
    /// </summary>
    internal int Ranges { get; private set; }

    /// <summary>The ranges that nested transactions compare.</summary>
    internal IEnumerable<KvRange> ComparedRanges =>
        _commands.SelectMany(operation => operation.Nested?.ComparedRanges ?? []);

    /// <summary>The number of bytes that <see cref="Write"/> writes.</summary>
    internal int EncodedBytes { get; private set; }

    /// <summary>Adds a put; its condition must be <see cref="KvCondition.None"/>.</summary>
    public void Put(PutCommand put) => AddWrite(put);

    /// <summary>Adds a delete; its condition must be <see cref="KvCondition.None"/>.</summary>
    public void Delete(DeleteCommand delete) => AddWrite(delete);

    /// <summary>Adds a range delete.</summary>
    public void Delete(DeleteRangeCommand delete)
    {
        Ranges++;
        AddWrite(delete);
    }

    /// <summary>Adds a read. To read a single key, use <see cref="KvRange.Only"/>.</summary>
    public void Read(RangeQuery query)
    {
        // The end may be one byte longer than a key, because the range of one key ends at that key plus a zero byte.
        if (
            query.Range.Start.Length <= HardLimits.MaxKeyBytes
            && (query.Range.End?.Length ?? 0) <= HardLimits.MaxKeyBytes + 1
        )
        {
            Parts++;
            Ranges += query.Range.IsOneKey ? 0 : 1;
            AddEncoded(RangeQueryCodec.Encode(query));
        }
        else
        {
            HasValidKeys = false;
        }
    }

    /// <summary>Adds a nested transaction, which must not change afterwards.</summary>
    public void Transact(KvTransaction transaction)
    {
        OnlyReads &= transaction.OnlyReads;
        Parts += transaction.Parts;
        Ranges += transaction.Ranges;
        if (TryCount(transaction))
        {
            _commands.Add((default, transaction));
            EncodedBytes += sizeof(int) + transaction.EncodedBytes;
        }
    }

    /// <inheritdoc cref="KvTransaction.LeasedKeys"/>
    internal List<(ReadOnlyMemory<byte> Key, long Lease)> FindLeasedKeys()
    {
        List<(ReadOnlyMemory<byte>, long)> found = [];
        foreach ((ReadOnlyMemory<byte> command, KvTransaction? nested) in _commands)
        {
            if (nested is not null)
            {
                found.AddRange(nested.LeasedKeys);
            }
            else if (
                CommandLayout.TryRead(command.Span, out PutCommand put)
                && put.Lease.Kind == LeaseBindingKind.Existing
            )
            {
                found.Add((PutCommand.KeyOf(command), put.Lease.Number));
            }
        }

        return found;
    }

    /// <summary>Encodes the operations at the start of a span.</summary>
    internal void Write(Span<byte> target)
    {
        foreach ((ReadOnlyMemory<byte> command, KvTransaction? nested) in _commands)
        {
            int length = nested?.EncodedBytes ?? command.Length;
            BinaryPrimitives.WriteInt32LittleEndian(target, length);
            command.Span.CopyTo(target[sizeof(int)..]);
            nested?.Write(target[sizeof(int)..]);
            target = target[(sizeof(int) + length)..];
        }
    }

    private void AddWrite<TCommand>(TCommand command)
        where TCommand : IKvCommand, allows ref struct
    {
        OnlyReads = false;
        if (TryCount(command))
        {
            AddEncoded(command.Encode());
        }
    }

    private bool TryCount<TCommand>(TCommand command)
        where TCommand : IKvCommand, allows ref struct
    {
        ValueBytes = Math.Max(ValueBytes, command.ValueBytes);

        // A bad key or value cannot be encoded, so leave the command out. HasValidKeys or ValueBytes tells the caller.
        if (!command.HasValidKeys || command.ValueBytes > HardLimits.MaxValueBytes)
        {
            HasValidKeys &= command.HasValidKeys;
            return false;
        }

        Parts++;
        return true;
    }

    private void AddEncoded(ReadOnlyMemory<byte> command)
    {
        _commands.Add((command, null));
        EncodedBytes += sizeof(int) + command.Length;
    }
}
