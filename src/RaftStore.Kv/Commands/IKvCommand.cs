namespace RaftStore.Kv.Commands;

/// <summary>
/// A command to propose, with its conditions. Services and the leader's background jobs pass these objects around
/// without knowing their encoding.
/// </summary>
public interface IKvCommand
{
    /// <summary>
    /// False if one of the command's keys is empty or longer than <see cref="HardLimits.MaxKeyBytes"/>.
    /// </summary>
    bool HasValidKeys => true;

    /// <summary>The length of the command's longest value, in bytes; 0 if it has none.</summary>
    int ValueBytes => 0;

    /// <summary>Encodes the command for the log.</summary>
    /// <exception cref="ArgumentException">A key, a value or a condition is not allowed in a command.</exception>
    ReadOnlyMemory<byte> Encode();
}
