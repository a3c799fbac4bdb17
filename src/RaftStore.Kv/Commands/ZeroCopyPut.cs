namespace RaftStore.Kv.Commands;

/// <summary>A put that is encoded without copying its value. The caller leaves free space in front of the value, and the command's header and key are written
/// into that space.</summary>
/// <remarks>The encoded bytes are those of an ordinary <see cref="PutCommand"/>.</remarks>
public readonly ref struct ZeroCopyPut : IKvCommand
{
    private readonly Memory<byte> _command;
    private readonly ReadOnlySpan<byte> _key;
    private readonly KvCondition _condition;
    private readonly bool _wantsPrevious;
    private readonly LeaseBinding _lease;

    /// <summary>Creates a put.</summary>
    /// <param name="command">A buffer that holds <see cref="PutCommand.PrefixBytes"/> free bytes, followed by the value. The command owns the buffer until the
    /// command is applied or refused.</param>
    /// <param name="key">The key.</param>
    /// <param name="condition">The condition for the put.</param>
    /// <param name="wantsPrevious">True if the result should contain the previous item.</param>
    /// <param name="lease">The key's lease.</param>
    public ZeroCopyPut(Memory<byte> command, ReadOnlySpan<byte> key, KvCondition condition, bool wantsPrevious, LeaseBinding lease = default)
    {
        _command = command;
        _key = key;
        _condition = condition;
        _wantsPrevious = wantsPrevious;
        _lease = lease;
    }

    /// <inheritdoc/>
    public bool HasValidKeys => KvCommand.IsKeyLength(_key.Length);

    /// <inheritdoc/>
    public int ValueBytes => _command.Length - PutCommand.PrefixBytes(_key.Length, _lease);

    /// <inheritdoc/>
    public ReadOnlyMemory<byte> Encode()
    {
        PutCommand.WriteHeader(_command.Span, _key, ValueBytes, _condition, _wantsPrevious, _lease);
        return _command;
    }
}
