using RaftStore.Simulation.Disk;
using RaftStore.Simulation.Machines;
using RaftStore.Simulation.Tracing;
using RaftStore.Storage.Encryption;

namespace RaftStore.Simulation.Invariants;

/// <summary>
/// No nonce encrypts two different messages under one key, or AES-GCM would reveal both. That could happen where a torn
/// write is overwritten, or where two copies of a disk go on from the same position.
/// </summary>
internal sealed class NonceInvariants
{
    private readonly Dictionary<(string Key, string Nonce), string> _tags = [];

    /// <summary>Reads every intact message on a disk, also those behind the end of the log.</summary>
    /// <returns>The number of messages that were not seen before.</returns>
    public int Scan(SimulatedDisk disk, string directory = SimulatedMachine.DataPath)
    {
        int known = _tags.Count;
        foreach ((string path, byte[] content) in disk.ReadAll(directory))
        {
            if (path.EndsWith(".wal"))
            {
                ScanSegment(path, content);
            }
            else if (content.AsSpan().StartsWith("RSEN"u8))
            {
                ScanSnapshot(disk, path, content);
            }
        }

        return _tags.Count - known;
    }

    private void ScanSegment(string path, ReadOnlySpan<byte> content)
    {
        const int KindOffset = 24;
        for (
            int offset = SegmentHeader.Bytes;
            offset + RecordHeader.Bytes <= content.Length;
            offset += RecordHeader.Alignment
        )
        {
            ReadOnlySpan<byte> rest = content[offset..];
            if (
                rest[KindOffset] != (byte)RecordKind.EncryptedBatch
                || !RecordHeader.TryDecode(rest, out RecordHeader header, out _)
            )
            {
                continue;
            }

            ReadOnlySpan<byte> body = rest[RecordHeader.Bytes..];
            if (header.BodyBytes <= body.Length && Crc32C.Compute(body[..(int)header.BodyBytes]) == header.BodyCrc)
            {
                Add(
                    path,
                    $"{Convert.ToHexString(body[..sizeof(uint)])} for segment {header.Position.Segment}",
                    body[sizeof(uint)..]
                );
            }
        }
    }

    private void ScanSnapshot(SimulatedDisk disk, string path, byte[] content)
    {
        // A damaged chunk reads as zeros.
        byte[] plaintext = new byte[EncryptedFile.ChunkBytes];
        try
        {
            using IFile file = EncryptedFile.Open(disk.Open(path, FileOpenMode.Read), path, disk.Keys);
            for (
                int chunk = 0;
                file is EncryptedFile && file.Read((long)chunk * plaintext.Length, plaintext) is > 0 and int count;
                chunk++
            )
            {
                if (plaintext.AsSpan(..count).ContainsAnyExcept((byte)0))
                {
                    int offset = EncryptedFile.HeaderBytes + (chunk * EncryptedFile.StoredChunkBytes);
                    Add(path, Convert.ToHexString(content.AsSpan(..EncryptedFile.HeaderBytes)), content.AsSpan(offset));
                }
            }
        }
        catch (DataDirectoryException missing) when (missing.IsKeyMissing)
        {
            // The invariants of the disk report this where it is wrong.
        }
    }

    /// <param name="key">Names the derived key.</param>
    private void Add(string path, string key, ReadOnlySpan<byte> message)
    {
        string nonce = Convert.ToHexString(message[..Cipher.NonceBytes]);
        string tag = Convert.ToHexString(message[Cipher.NonceBytes..Cipher.OverheadBytes]);
        SimAssert.That(
            _tags.TryAdd((key, nonce), tag) || _tags[(key, nonce)] == tag,
            $"{path} uses the nonce {nonce} again with the key {key}"
        );
    }
}
