using System.Text.Unicode;
using RaftStore.Kv.Tables;

namespace RaftStore.Kv.Commands;

/// <summary>Helpers that the lock commands share.</summary>
internal static class LockName
{
    /// <summary>Reads the lock name that follows a command's header. The name's length is at offset 4.</summary>
    /// <param name="rest">What follows the name.</param>
    /// <returns>False if the command does not contain a valid lock name.</returns>
    internal static bool TryRead(ReadOnlySpan<byte> command, int headerBytes, out string name, out ReadOnlySpan<byte> rest)
    {
        name = "";
        rest = default;
        long length = command.Length < headerBytes ? long.MaxValue : BinaryPrimitives.ReadUInt32LittleEndian(command[4..]);
        if (length is 0 or > LockClaim.MaxTextBytes || length > command.Length - headerBytes || command[3] != 0)
        {
            return false;
        }

        ReadOnlySpan<byte> text = command.Slice(headerBytes, (int)length);
        rest = command[(headerBytes + (int)length)..];
        name = Encoding.UTF8.GetString(text);
        return Utf8.IsValid(text) && LockClaim.IsName(name);
    }

    /// <summary>Describes a lock's holder as a result item. The key is the lock's name, and the value is the owner.</summary>
    internal static KvItem Describe(LockClaim holder) =>
        new(Encoding.UTF8.GetBytes(holder.Name), Encoding.UTF8.GetBytes(holder.Owner), holder.Token, holder.Token, 1, holder.Lease);
}
