namespace RaftStore.Kv.Commands;

/// <summary>A command to propose, with its conditions. The service and the leader's own jobs take these objects; only the commands know their bytes.</summary>
public interface IKvCommand
{
    /// <summary>False if one of its keys is empty or longer than <see cref="HardLimits.MaxKeyBytes"/>.</summary>
    bool HasValidKeys { get; }

    /// <summary>The length of its longest value, in bytes; 0 if it has none.</summary>
    int ValueBytes { get; }

    /// <summary>Encodes it for the log.</summary>
    /// <exception cref="ArgumentException">A key, a value or a condition is not allowed in a command.</exception>
    ReadOnlyMemory<byte> Encode();
}
