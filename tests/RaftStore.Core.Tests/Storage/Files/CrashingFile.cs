namespace RaftStore.Storage.Tests;

/// <summary>A file of a <see cref="CrashingFileSystem"/>: what programs see, and what is durable.</summary>
internal sealed class CrashingFile
{
    private readonly SortedSet<int> _unsynced = [];
    private byte[] _content = [];
    private byte[] _platter = [];

    public int LengthBytes => _content.Length;

    public ReadOnlySpan<byte> Visible => _content;

    public void Write(long offset, ReadOnlySpan<byte> source)
    {
        int end = checked((int)offset + source.Length);
        if (end > _content.Length)
        {
            Array.Resize(ref _content, end);
        }

        source.CopyTo(_content.AsSpan((int)offset));
        for (int sector = (int)offset / CrashingFileSystem.SectorBytes; sector * CrashingFileSystem.SectorBytes < end; sector++)
        {
            _unsynced.Add(sector);
        }
    }

    public void Sync()
    {
        if (_platter.Length != _content.Length)
        {
            Array.Resize(ref _platter, _content.Length);
        }

        foreach (int sector in _unsynced)
        {
            CopySector(sector);
        }

        _unsynced.Clear();
    }

    /// <summary>Writes a random part of the unsynced data, and marks all of it as written.</summary>
    public void FailSync(Random random)
    {
        foreach (int sector in _unsynced)
        {
            if (random.Next(2) == 0)
            {
                int end = Math.Min(_content.Length, (sector + 1) * CrashingFileSystem.SectorBytes);
                if (end > _platter.Length)
                {
                    Array.Resize(ref _platter, end);
                }

                CopySector(sector);
            }
        }

        _unsynced.Clear();
    }

    public void PowerCut(Random random)
    {
        FailSync(random);
        _content = [.. _platter];
    }

    /// <summary>The system drops the file from memory, unless part of it still waits to be written.</summary>
    public void Forget()
    {
        if (_unsynced.Count == 0)
        {
            int length = _content.Length;
            _content = [.. _platter];
            Array.Resize(ref _content, length);
        }
    }

    private void CopySector(int sector)
    {
        int start = sector * CrashingFileSystem.SectorBytes;
        int count = Math.Min(CrashingFileSystem.SectorBytes, Math.Min(_content.Length, _platter.Length) - start);
        if (count > 0)
        {
            _content.AsSpan(start, count).CopyTo(_platter.AsSpan(start));
        }
    }
}
