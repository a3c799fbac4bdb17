using System.Buffers.Binary;
using System.IO.Compression;
using System.Text;
using RaftStore.Backup.EtcdFiles;
using RaftStore.Kv;
using RaftStore.Kv.Auth;
using RaftStore.Kv.Commands;
using RaftStore.Kv.Reads;
using RaftStore.Kv.Store;
using RaftStore.Kv.Tables;
using RaftStore.Kvctl.Tests.Fakes;
using RaftStore.Node;
using RaftStore.Node.Recovery;
using RaftStore.Raft;
using RaftStore.Raft.Membership;
using RaftStore.Raft.Protocol;
using RaftStore.Storage.Files;

namespace RaftStore.Kvctl.Tests.Snapshots;

/// <summary>
/// Files of <c>etcdctl snapshot save</c>. <c>Files/make.sh</c> made the samples, with the programs in their names.
/// </summary>
public sealed class EtcdSnapshotTests : IDisposable
{
    private readonly TempDirectory _directory = new();

    private string Saved => _directory.PathOf("saved.db");

    private string Data => _directory.PathOf("data");

    public void Dispose() => _directory.Dispose();

    // The file of 3.5.30 has history. That of 3.4.23 is compacted at its last revision, of which it has no record, and
    // has an inverted range.
    [Theory]
    [InlineData("etcd-3.5.30")]
    [InlineData("etcd-3.4.23")]
    public async Task Restore_Sample_HasItsKeysLeasesUsersAndRoles(string name)
    {
        (Shell.Ran ran, KvView view) = await RestoreAsync(Sample(name));

        Assert.Equal(14, view.Revision);
        Assert.Equal(
            [
                "a 2 3 2 0 1",
                "leased 6 6 1 7 1",
                .. Enumerable.Range(1, 6).Select(i => $"zeros/{i} {6 + i} {6 + i} 1 0 3000"),
            ],
            Keys(view)
        );
        Assert.Equal(
            (7, 600_000, 1),
            view.Table<LeasesView>().All.Select(lease => (lease.Id, lease.TtlMs, lease.Keys.Count)).Single()
        );
        AuthView auth = view.Table<AuthView>();
        Assert.True(auth.IsEnabled);
        Assert.Equal(
            ["ada app True", "root root True", "web  False"],
            auth.Accounts.Select(user => $"{user.Name} {string.Join(',', user.Roles)} {user.Secret.Length > 0}")
        );
        Assert.Equal(["a a\0 Read", "app/ app0 Read, Write", "x  Write"], Permissions(auth.FindRole("app")!));
        Assert.True(BCrypt.Net.BCrypt.Verify("adapw", auth.FindUser("ada")!.Secret));
        Assert.Equal(name == "etcd-3.4.23", ran.Error.Contains("warning"));

        // The next account gets this number.
        Assert.All(auth.Accounts, user => Assert.True(user.Number < AuthAccount.ClusterNumber + 1 + auth.Revision));
    }

    [Fact]
    public async Task Restore_WhatRaftStoreCannotUse_IsNamed()
    {
        string file = Encoding
            .Latin1.GetString(Sample("etcd-3.5.30"))
            .Replace("app0", "app.")
            .Replace("$2a$04$", "$2a$31$")
            .Replace("\b\u0007\u0010", "\b\u0009\u0010");

        (Shell.Ran ran, KvView view) = await RestoreAsync(Encoding.Latin1.GetBytes(file), "--skip-hash-check");

        Assert.Matches(
            "(?s)left out of the roles 'app'.*passwords of 'ada', 'root'.*no user with the role root.*lease is missing from the file: 1",
            ran.Error
        );
        Assert.Equal(["a a\0 Read", "x  Write"], Permissions(view.Table<AuthView>().FindRole("app")!));
        Assert.Contains("leased 6 6 1 0 1", Keys(view));
    }

    // k3s zips the file as one deflated entry.
    [Fact]
    public async Task Inspect_ZippedOrGzipped_ShowsTheSame()
    {
        const string Expected =
            """ "source":"etcd","revision":14,"keys":8,"bytes":18051,"leases":1,"users":3,"roles":1,"authEnabled":true,"warnings":[]} """;
        foreach (
            byte[] file in new[]
            {
                Sample("etcd-3.5.30"),
                Zip(Sample("etcd-3.5.30")),
                await File.ReadAllBytesAsync(PathOf("etcd-3.5.30")),
            }
        )
        {
            await File.WriteAllBytesAsync(Saved, file);

            Assert.Contains(Expected.Trim(), (await RunAsync("inspect", Saved, "-o", "json")).Text);
        }
    }

    // As etcdutl 3.5.30 does.
    [Fact]
    public async Task Restore_DatabaseWithoutHash_NeedsTheFlag()
    {
        byte[] database = Sample("etcd-3.5.30")[..^32];

        await AssertRefusedAsync(database, "--skip-hash-check");
        Assert.Equal(8, (await RestoreAsync(database, "--skip-hash-check")).View.KeyCount);
    }

    // The sample is the member/snap/db that etcdutl snapshot restore --bump-revision 1000 --mark-compacted made of
    // etcd-3.5.30.
    [Fact]
    public async Task Restore_AfterEtcdutlBumpedTheRevision_TakesItsEmptyRecord()
    {
        KvView view = (await RestoreAsync(Sample("etcdutl-3.5.30-bumped"), "--skip-hash-check")).View;

        Assert.Equal((1014, 8), (view.Revision, view.KeyCount));
    }

    [Fact]
    public async Task Restore_Damaged_GivesTheOffsetAndWritesNothing()
    {
        byte[] whole = Sample("etcd-3.5.30");
        int record = whole.AsSpan().IndexOf("\n\u0007zeros/6"u8);
        (byte[] value, byte[] field) = ([.. whole], [.. whole]);
        value[record + 100] ^= 1;
        field.AsSpan().Replace((byte)'_', (byte)'-');

        await AssertRefusedAsync(value, $"offset {whole.Length - 32}: the snapshot is damaged: the SHA-256");
        await AssertRefusedAsync(field, "no valid revision");
        await AssertRefusedAsync(whole[..10_000], "offset 10000: ");
        await AssertRefusedAsync(Zip(whole)[..^30], "cannot be unpacked");
        await AssertRefusedAsync(Zip(whole, whole), "exactly one file");
        await AssertRefusedAsync(Zip(value), "(unpacked), offset");
    }

    // Each value fills a leaf, so that there are two levels of branches.
    [Fact]
    public async Task OwnFile_WithAndWithoutItsAnnex_HasTheSameKeys()
    {
        using KvStore store = new();
        Apply(store, new GrantLeaseCommand(-5, 1500).Encode());
        for (int i = 0; i < 125; i++)
        {
            Apply(store, PutCommand.Encode(Encoding.UTF8.GetBytes($"k{i * 7 % 122}"), new byte[33_000 + i]));
        }

        Apply(store, PutCommand.Encode("\0revision"u8, []));
        Apply(store, new BumpRevisionCommand(12_554_285_813_000).Encode());
        byte[] file = await SaveAsync(store);

        KvView own = (await RestoreAsync(file)).View;
        Assert.Contains(store.Current.Hash, (await RunAsync("inspect", Saved)).Text);
        KvView etcd = (await RestoreAsync(file[..^32], "--skip-hash-check")).View;

        Assert.InRange(file.Length, own.StoredBytes, own.StoredBytes * 1.15);
        Assert.All([own, etcd], view =>
            Assert.Equal([.. Keys(store.Current), "12554285813000"], [.. Keys(view), $"{view.Revision}"])
        );
        Assert.Equal(
            [1500, 2000],
            new[] { own, etcd }.Select(view => view.Table<LeasesView>().All.Single(lease => lease.Id == -5).TtlMs)
        );

        // etcd's tools take the revision from the last record, which etcd 3.5.30 keeps as a tombstone.
        byte[] tombstone = [.. new byte[8], (byte)'_', .. new byte[8], (byte)'t'];
        BinaryPrimitives.WriteInt64BigEndian(tombstone, store.Current.Revision);
        Assert.True(file.AsSpan().IndexOf(tombstone) > 0);
    }

    [Fact]
    public async Task OwnFile_WithWhatEtcdLacks_KeepsItForRaftStoreAndWarnsAboutEtcd()
    {
        using KvStore store = new();
        KeyPermission[] permissions =
        [
            new(KvRange.From(default), KeyAccess.Read),
            new(KvRange.Between("b"u8.ToArray(), new byte[1]), KeyAccess.Write),
        ];
        Apply(
            store,
            new AuthChange(0, IsEnabled: true)
            {
                Puts =
                [
                    new AuthRole("ops", permissions, AdminPermissions.Members),
                    new AuthAccount("admin", IsToken: false, 2, "AQAAAAIAAzRQ", 1, 0, ["root", "ops"]),
                    new AuthAccount("ci", IsToken: true, 3, "hash", 1, 0, ["ops"]),
                ],
            }.Encode()
        );
        byte[] file = await SaveAsync(store);

        Assert.NotNull((await RestoreAsync(file)).View.Table<AuthView>().FindToken("ci"));
        Assert.Matches(
            "(?s)passwords of 'admin'.*refuse 'ci'.*roles 'ops'.*no user with the role root",
            (await RunAsync("inspect", Saved)).Error
        );

        // After etcd has used the file, the annex may still be there. It is out of date.
        (Shell.Ran ran, KvView view) = await RestoreAsync(file[..^32], "--skip-hash-check");
        Assert.Matches("(?s)its own part is ignored.*passwords of 'admin'", ran.Error);
        AuthView etcd = view.Table<AuthView>();
        AuthAccount admin = Assert.Single(etcd.Accounts);
        Assert.Equal(
            (true, AuthAccount.LockedSecret, "ops,root"),
            (etcd.IsEnabled, admin.Secret, string.Join(',', admin.Roles))
        );
        Assert.Equal(["\0  Read"], Permissions(etcd.FindRole("ops")!));
    }

    // kubeadm's etcd has no users, and is protected only by client certificates.
    [Fact]
    public async Task Restore_WithoutAuthenticationAndWithALargeValue_WarnsOfBoth()
    {
        using KvStore store = new();
        Apply(store, StoreWriting.Setting("valueBytesMax", 2 << 20));
        Apply(store, PutCommand.Encode("k"u8, new byte[2 << 20]));
        byte[] file = await SaveAsync(store);

        Assert.Matches(
            "(?s)2097152 bytes.*valueBytesMax.*--tls-client-auth required",
            (await RestoreAsync(file[..^300], "--skip-hash-check")).Ran.Error
        );
        Assert.DoesNotContain("warning", (await RestoreAsync(file)).Ran.Error);
    }

    [Fact]
    public async Task OwnFile_ValueDamaged_IsRefusedEvenWithoutTheHash()
    {
        using KvStore store = new();
        Apply(store, PutCommand.Encode("k"u8, "precious"u8));
        byte[] file = await SaveAsync(store);
        file[file.AsSpan().IndexOf("precious"u8)] ^= 1;

        await AssertRefusedAsync(file, "state hash", "--skip-hash-check");
    }

    // The source is etcd 3.4.23's auth/range_perm_cache.go.
    [Theory]
    [InlineData(0, "", "\0")]
    [InlineData(0, "", "")]
    [InlineData(2, "b", "a")]
    [InlineData(2, "b", "b")]
    [InlineData(3, "a", "")]
    [InlineData(-1, "a", "")]
    public void Permission_ThatAllowsNothingInEtcd_IsNotConverted(long type, string key, string end) =>
        Assert.Null(
            new EtcdPermission(type, Encoding.UTF8.GetBytes(key), Encoding.UTF8.GetBytes(end)).ToKeyPermission()
        );

    private static string PathOf(string name) =>
        Path.Combine(Repository.Root, "tests/RaftStore.Server.Tests/Kvctl/Snapshots/Files", $"{name}.db.gz");

    private static byte[] Sample(string name)
    {
        using GZipStream file = new(File.OpenRead(PathOf(name)), CompressionMode.Decompress);
        using MemoryStream bytes = new();
        file.CopyTo(bytes);
        return bytes.ToArray();
    }

    private static byte[] Zip(params byte[][] files)
    {
        using MemoryStream bytes = new();
        using (ZipArchive zip = new(bytes, ZipArchiveMode.Create))
        {
            foreach ((int number, byte[] file) in files.Index())
            {
                using Stream entry = zip.CreateEntry($"snapshot-{number}").Open();
                entry.Write(file);
            }
        }

        return bytes.ToArray();
    }

    private static void Apply(KvStore store, ReadOnlyMemory<byte> command) =>
        store.ApplyNext(command.Span, clusterTimeMs: 0);

    private static async Task<byte[]> SaveAsync(KvStore store)
    {
        Raft.Membership.Configuration members = new([new Member(N1, "n1", "127.0.0.1:7501", "")]);
        SnapshotMetadata metadata = new(new EntryId(store.Current.AppliedIndex, 1), 0, members, 0);
        using CapturedState captured = new(store.Current.OpenReader(), metadata, default);
        using MemoryStream file = new();
        await EtcdSnapshotWriter.WriteAsync(
            captured,
            new ClusterId(0xAB),
            piece => file.WriteAsync(piece).AsTask(),
            CancellationToken.None
        );
        return file.ToArray();
    }

    private static IEnumerable<string> Keys(KvView view) =>
        view.ItemsAt(view.Revision)
            .Select(item =>
                $"{Encoding.UTF8.GetString(item.Key.Span)} {item.CreateRevision} {item.ModRevision} {item.Version} {item.Lease} {item.Value.Length}"
            );

    private static IEnumerable<string> Permissions(AuthRole role) =>
        role.Permissions.Select(granted =>
            $"{Encoding.UTF8.GetString(granted.Keys.Start.Span)} {Encoding.UTF8.GetString(granted.Keys.End.GetValueOrDefault().Span)} {granted.Access}"
        );

    private static Task<Shell.Ran> RunAsync(params string[] args) => Shell.RunAsync(["snapshot", .. args]);

    private async Task<(Shell.Ran Ran, KvView View)> RestoreAsync(byte[] file, params string[] options)
    {
        await File.WriteAllBytesAsync(Saved, file);
        Shell.Ran ran = await RunAsync(["restore", Saved, "--data", Data, "--bump-revision", "0", .. options]);
        ran.AssertOk();
        KvView view = BackupFile
            .Load(FileSystems.Default, Directory.GetFiles(Data, "*.snap", SearchOption.AllDirectories).Single())
            .Current;
        Directory.Delete(Data, recursive: true);
        return (ran, view);
    }

    private async Task AssertRefusedAsync(byte[] file, string reason, params string[] options)
    {
        await File.WriteAllBytesAsync(Saved, file);
        foreach (
            Shell.Ran ran in new[]
            {
                await RunAsync(["inspect", Saved, .. options]),
                await RunAsync(["restore", Saved, "--data", Data, .. options]),
            }
        )
        {
            ran.AssertExit(6, "");
            Assert.Matches(@"offset \d+: ", ran.Error);
            Assert.Contains(reason, ran.Error);
        }

        Assert.False(Directory.Exists(Data));
    }
}
