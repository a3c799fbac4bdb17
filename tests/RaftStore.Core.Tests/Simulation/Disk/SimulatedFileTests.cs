using RaftStore.Simulation.Disk;
using RaftStore.Simulation.Time;

namespace RaftStore.Simulation.Tests.Disk;

/// <summary>Compares the file, which shares its sectors, with one that copies everything.</summary>
public sealed class SimulatedFileTests
{
    private const int Sector = SimulatedFile.SectorBytes;

    [Theory]
    [InlineData(1)]
    [InlineData(2)]
    [InlineData(3)]
    public void File_RandomOperations_MatchesNaiveFile(int seed)
    {
        RandomStream random = new((ulong)seed, "operations");
        List<(SimulatedFile File, NaiveFile Naive)> files = [(new SimulatedFile(), new NaiveFile())];
        long lost = 0;
        for (int i = 0; i < 5_000; i++)
        {
            int place = random.Below(files.Count);
            (SimulatedFile file, NaiveFile naive) = files[place];
            switch (random.Below(15))
            {
                case 0:
                    file.Sync();
                    naive.Sync();
                    break;
                case 1:
                    // Both have their own random streams, which give the same numbers.
                    int times = file.PowerCut(new RandomStream((ulong)i, "cut"));
                    Assert.Equal(naive.PowerCut(new RandomStream((ulong)i, "cut")), times);
                    lost += times;
                    break;
                case 14:
                    file.FailSync(new RandomStream((ulong)i, "failure"));
                    naive.FailSync(new RandomStream((ulong)i, "failure"));
                    break;
                case 2:
                    Keep(files, random, (file.CopyAsSeen(), new NaiveFile(naive.Seen)));
                    break;
                case 3:
                    Keep(files, random, (file.CopyDurable(), new NaiveFile(naive.Durable)));
                    break;
                case 4 when file.LengthBytes >= Sector:
                    int start = random.Below(file.LengthBytes / Sector) * Sector;
                    byte[] damage = [(byte)random.Below(256), (byte)random.Below(256)];
                    file.Damage(start + 3, damage);
                    naive.Damage(start + 3, damage);
                    break;
                default:
                    byte[] bytes = new byte[random.Below(3 * Sector)];
                    Array.Fill(bytes, (byte)random.Below(3));
                    long offset = random.Below(8 * Sector);
                    file.Write(offset, bytes);
                    naive.Write((int)offset, bytes);
                    break;
            }

            foreach ((SimulatedFile one, NaiveFile other) in files)
            {
                Assert.Equal(other.Seen, Content(one.LengthBytes, one.Read));
                Assert.Equal(other.Durable, Content(one.DurableLengthBytes, one.ReadDurable));
            }
        }

        Assert.InRange(lost, 100, 10_000);
    }

    [Fact]
    public void Read_PastEnd_ReturnsAvailableBytes()
    {
        SimulatedFile file = new();
        file.Write(600, [1, 2, 3]);
        byte[] target = new byte[10];

        Assert.Equal(2, file.Read(601, target));
        Assert.Equal<byte>([2, 3, 0, 0, 0, 0, 0, 0, 0, 0], target);
        Assert.Equal(0, file.Read(603, target));
        Assert.Equal(0, file.Read(5_000_000_000, target));
        Assert.Equal(0, file.ReadDurable(0, target));
    }

    private delegate int Reader(long offsetBytes, Span<byte> target);

    private static byte[] Content(int length, Reader read)
    {
        byte[] content = new byte[length];
        Assert.Equal(length, read(0, content));
        return content;
    }

    private static void Keep(
        List<(SimulatedFile File, NaiveFile Naive)> files,
        RandomStream random,
        (SimulatedFile File, NaiveFile Naive) copy
    )
    {
        if (files.Count < 4)
        {
            files.Add(copy);
        }
        else
        {
            files[random.Below(files.Count)] = copy;
        }
    }

    private sealed class NaiveFile
    {
        private readonly SortedSet<int> _dirty = [];

        public NaiveFile()
            : this([]) { }

        public NaiveFile(byte[] content) => (Seen, Durable) = ([.. content], [.. content]);

        public byte[] Seen { get; private set; }

        public byte[] Durable { get; private set; }

        public void Write(int offset, byte[] bytes)
        {
            int end = offset + bytes.Length;
            Seen = [.. Seen, .. new byte[Math.Max(0, end - Seen.Length)]];
            bytes.CopyTo(Seen, offset);
            for (int i = offset; i < end; i++)
            {
                _dirty.Add(i / Sector);
            }
        }

        public void Sync()
        {
            foreach (int sector in _dirty)
            {
                MakeDurable(sector);
            }

            Durable = [.. Durable, .. new byte[Seen.Length - Durable.Length]];
            _dirty.Clear();
        }

        public void FailSync(RandomStream random)
        {
            foreach (int sector in _dirty)
            {
                switch (random.Below(4))
                {
                    case 0 or 1:
                        MakeDurable(sector);
                        break;
                    case 2:
                        PlatterSector(sector).CopyTo(Seen, sector * Sector);
                        break;
                    default:
                        break;
                }
            }

            _dirty.Clear();
        }

        public int PowerCut(RandomStream random)
        {
            int lost = Enumerable
                .Range(0, Seen.Length / Sector + 1)
                .Count(sector =>
                    !_dirty.Contains(sector)
                    && !Seen.Skip(sector * Sector).Take(Sector).SequenceEqual(PlatterSector(sector))
                );
            foreach (int sector in _dirty)
            {
                if (random.OneIn(2))
                {
                    MakeDurable(sector);
                }
                else
                {
                    lost++;
                }
            }

            Seen = [.. Durable];
            _dirty.Clear();
            return lost;
        }

        public void Damage(int offset, byte[] bytes)
        {
            bytes.CopyTo(Seen, offset);
            bytes
                .AsSpan(0, Math.Clamp(Durable.Length - offset, 0, bytes.Length))
                .CopyTo(Durable.AsSpan(Math.Min(offset, Durable.Length)));
        }

        private void MakeDurable(int sector)
        {
            int end = Math.Min(Seen.Length, (sector + 1) * Sector);
            Durable = [.. Durable, .. new byte[Math.Max(0, end - Durable.Length)]];
            Seen.AsSpan((sector * Sector)..end).CopyTo(Durable.AsSpan(sector * Sector));
        }

        /// <summary>
        /// The durable image's contents of a sector, as long as programs can see it; zeros after its end.
        /// </summary>
        private byte[] PlatterSector(int sector)
        {
            int length = Math.Clamp(Seen.Length - (sector * Sector), 0, Sector);
            byte[] held = [.. Durable.Skip(sector * Sector).Take(length)];
            return [.. held, .. new byte[length - held.Length]];
        }
    }
}
