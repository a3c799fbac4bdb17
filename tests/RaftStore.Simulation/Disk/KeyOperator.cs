using System.Security.Cryptography;
using RaftStore.Simulation.Clients;
using RaftStore.Simulation.Invariants;
using RaftStore.Simulation.Machines;
using RaftStore.Simulation.Time;
using RaftStore.Simulation.Tracing;
using RaftStore.Storage.Encryption;

namespace RaftStore.Simulation.Disk;

/// <summary>
/// Runs one seed in eight with encryption at rest. The operator adds keys at any time, and drops a key as soon as a
/// node says that it is no longer needed. The other invariants read each disk with only the keys that are left, so they
/// notice a key that was dropped too early.
/// </summary>
internal sealed class KeyOperator(SimulatedWorld world)
{
    private const int VisitEveryMs = 500;

    private readonly RandomStream _random = new(world.Seed, "key files");
    private readonly RandomStream _nonces = new(world.Seed, "nonces");
    private readonly NonceInvariants _checker = new();
    private readonly Dictionary<DataKeys, byte[][]> _files = new() { [DataKeys.None] = [] };

    private bool IsOn => world.Seed % 8 == 6;

    /// <summary>Gives a new machine a key. Some begin without one, and get it later.</summary>
    public void Provision(SimulatedMachine machine)
    {
        if (IsOn && !_random.OneIn(3))
        {
            AddKey(machine.Disk);
        }
    }

    /// <summary>Lets the operator work until the world is healed.</summary>
    public void Start() => world.Every("key files", IsOn ? VisitEveryMs : 0, () =>
        {
            if (world.DrawRunning(_random) is not { IsDamaged: false, HasLostFiles: false, IsPaused: false } machine)
            {
                return;
            }

            CheckNonces(machine);
            DropUnneededKeys(machine);
            if (_random.OneIn(4))
            {
                AddKey(machine.Disk);
            }
        });

    /// <summary>Compares the nonces on a machine's disk with all that were seen before, on any disk.</summary>
    public void CheckNonces(SimulatedMachine machine)
    {
        if (IsOn)
        {
            world.Coverage.Hit("nonce checked", _checker.Scan(machine.Disk));
        }
    }

    private static DataKeyId IdOf(byte[] secret) => new DataKeys([secret]).Current;

    private void AddKey(SimulatedDisk disk)
    {
        byte[] secret = SHA256.HashData(BitConverter.GetBytes(_random.NextBits()));
        Write(disk, [secret, .. _files[disk.Keys]]);
    }

    private void DropUnneededKeys(SimulatedMachine machine)
    {
        DataKeyId inUse = machine.Directory.Keys.Current;
        DataKeyId[] old = [];
        if (inUse == DataKeyId.None || !world.Disks.Run(machine, () => old = machine.Directory.FindOldKeys()))
        {
            return;
        }

        byte[][] secrets = _files[machine.Disk.Keys];
        byte[][] kept =
        [
            .. secrets.Where((secret, line) => line == 0 || IdOf(secret) == inUse || old.Contains(IdOf(secret))),
        ];
        Write(machine.Disk, kept);
        world.Coverage.Hit("old data key dropped", secrets.Length - kept.Length);
        if (!old.Contains(DataKeyId.None) && !old.Contains(DataKeyId.Unknown))
        {
            byte[] key = Encoding.ASCII.GetBytes(Workload.LastingKey);
            string? readable = machine
                .Disk.ReadAll(SimulatedMachine.DataPath)
                .FirstOrDefault(file => file.Content.AsSpan().IndexOf(key) >= 0)
                .Path;
            SimAssert.That(
                readable is null,
                $"{machine.Id} says that everything is encrypted, but {readable} holds a key of the store"
            );
        }
    }

    private void Write(SimulatedDisk disk, byte[][] secrets)
    {
        disk.Keys = new DataKeys(secrets) { FillRandom = FillRandom };
        _files.Add(disk.Keys, secrets);
    }

    private void FillRandom(Span<byte> bytes)
    {
        for (int i = 0; i < bytes.Length; i++)
        {
            bytes[i] = (byte)_nonces.Below(256);
        }
    }
}
