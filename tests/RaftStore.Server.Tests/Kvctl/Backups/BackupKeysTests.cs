using System.Security.Cryptography;
using System.Text;
using RaftStore.Backup;
using RaftStore.Kvctl.Tests.Fakes;

namespace RaftStore.Kvctl.Tests.Backups;

/// <summary>Which part of a key file encrypts, and what still decrypts.</summary>
public sealed class BackupKeysTests : IDisposable
{
    private const string Hex = "00112233445566778899aabbccddeeff00112233445566778899AABBCCDDEEFF", Base64 = "q83vASNFZ4mrze8BI0VniavN7wEjRWeJq83vASNF+/8=";
    private const string Comment = "# RaftStore backup key, do not delete", Passphrase = "correct horse battery staple, twice over";

    // The backup of an empty store that commit 63842dad wrote, with a key file of Comment and Hex.
    private const string OldPath = "5307b29ae4f0ae45/snapshots/0000000000000001-20261229T204835.057Z.snap.enc-b53ceef6";
    private const string OldContent = """
        UlNCS0VOQzHoA/EzeBekajzIBNOQ8q2g7YKthmLhFiF+ctKvM5h64wkkk7fVfx8CqphCm2BUaIvXIlytMluvAWFiplN6T7KbPdoaZyCy8Q6OJ9QhlmY8cn9zyKQzVWrabizcWQiZkX3FjEHrNqqn
        ebrKz9RiLgysm5/Q14rnZpZo4syNBmDnS12Vlqhey4yVFo4WBw+tosVfoJ+7oTTswERwxyyfppL6tsNB5y7If3pTtuJS+fqmTYNsGbs0Cw+m6SKM1ehwbLvJWAZiGRWm0BtHrA+f1qoF3f+LB1Vb
        GNeF+OduHoghiQhwYC87p2dRLHpKsgEK8Nsp9jRfb/WBDOON7qMw/xeBa/7nBRDyGbuvpybveo0TZYgX0yB6U7lfpT9485mRYLRsUnhosDhUepCHYT2/8fp+7PpTwf/ImDVxP8Bak6JGRhuk4U8/
        DcFrnU7E68BPXCrRhk8JjeKZ70OYxsmblXtcnObPWxujcz0mtG5YkFukb5OfnFkTa4ZGAD8X6wypqovboa8nLQZ2l013qOnWlCs1wxhOJnq+v95UDplKc+kw9YiHwoABftdPGxGfSWnLrOW06r5a
        fs7+h1wA3Ic9VLDQKdegv3nB6j3bKfQQff2BjjN3GAqNLl/972StZg==
        """;

    private readonly DirectoryInfo _directory = Directory.CreateTempSubdirectory("kvctl-test-");

    private string KeyPath => Path.Combine(_directory.FullName, "key");

    private string Target => Path.Combine(_directory.FullName, "target");

    public void Dispose() => _directory.Delete(recursive: true);

    [Theory]
    [InlineData(Hex, Hex)]
    [InlineData($"{Comment}\n{Hex}\n", Hex)]
    [InlineData($"  # short\r\n\r\n {Base64} \r\n{Hex}\r\n", Base64)]
    [InlineData($"\uFEFF{Hex}\n", Hex)]
    [InlineData($"# clé\n{Hex}\n{Passphrase}\n", Hex)]
    public void Load_KeyAmongOtherLines_EncryptsWithTheKey(string content, string key)
    {
        BackupKeys keys = Load(Encoding.UTF8.GetBytes(content));

        keys.RequireEncryptionKey();
        Assert.Equal(IdOf(Encoding.UTF8.GetBytes(key)), keys.Id);
    }

    [Theory]
    [InlineData("")]
    [InlineData(Comment)]
    [InlineData($"#{Hex}")]
    [InlineData($"{Passphrase}\n{Hex}")]
    [InlineData($"short\n{Hex}")]
    [InlineData($"// the key of the production cluster\n{Hex}")]
    [InlineData($"-----BEGIN RAFTSTORE BACKUP KEY-----\n{Base64}")]
    [InlineData($"KEY={Hex}")]
    [InlineData($"{Hex} # since March")]
    [InlineData("00112233445566778899aabbccddeeff")]
    [InlineData("éééééééééééééééé")]
    public void Encrypt_FirstLineIsNoKey_IsRefused(string content)
    {
        BackupException failure = Assert.Throws<BackupException>(
            () => Load(Encoding.UTF8.GetBytes(content)).Encrypt("a", _ => Assert.Fail("bytes were written"), _ => { }));

        Assert.Contains("openssl rand -hex 32", failure.Message, StringComparison.Ordinal);
    }

    // The second value is the secret that commit 63842dad took from the file.
    [Theory]
    [InlineData($"{Passphrase}\n", Passphrase)]
    [InlineData($"{Hex}\n {Passphrase}\r\n", Passphrase)]
    [InlineData($"{Hex} # since March\n", $"{Hex} # since March")]
    [InlineData($"# clé\n{Hex}\n", $"# clé\n{Hex}\n")]
    public void Load_SecretOfAnEarlierBuild_StillDecrypts(string content, string secret) =>
        Assert.True(Load(Encoding.UTF8.GetBytes(content)).Has(IdOf(Encoding.UTF8.GetBytes(secret))));

    [Theory]
    [InlineData(32, true)]
    [InlineData(33, false)]
    public void Load_BinaryFile_DecryptsAndEncryptsOnlyWith32Bytes(int length, bool encrypts)
    {
        byte[] content = [.. Enumerable.Range(0, length).Select(i => (byte)(i * 7))];

        BackupKeys keys = Load(content);

        Assert.True(keys.Has(IdOf(content)));
        Assert.Equal(encrypts, Record.Exception(keys.RequireEncryptionKey) is null);
    }

    [Fact]
    public async Task Restore_OnlyTheCommentOfTheKeyFile_IsRefused()
    {
        await File.WriteAllLinesAsync(KeyPath, [Comment, Hex]);
        using ArchiveFixture source = new(Target, KeyPath);
        source.Backup();

        Assert.Equal(6, (await RestoreAsync(Comment)).Code);
        Assert.Equal(0, (await RestoreAsync(Hex)).Code);
    }

    [Fact]
    public async Task Restore_BackupThatAnEarlierBuildEncryptedWithAComment_WorksAndWarns()
    {
        string path = Path.Combine(Target, OldPath);
        Directory.CreateDirectory(Path.GetDirectoryName(path)!);
        await File.WriteAllBytesAsync(path, Convert.FromBase64String(OldContent));
        await File.WriteAllBytesAsync(path + ".verified", []);

        Shell.Ran ran = await RestoreAsync(Comment, Hex);

        Assert.True(ran.Code == 0, ran.Error);
        Assert.Equal(1, ran.Error.AsSpan().Count($"with a comment in {KeyPath}"));
    }

    private static string IdOf(byte[] secret) =>
        Convert.ToHexStringLower(HKDF.DeriveKey(HashAlgorithmName.SHA256, secret, outputLength: 4, info: "raftstore backup key id"u8.ToArray()));

    private BackupKeys Load(byte[] content)
    {
        File.WriteAllBytes(KeyPath, content);
        return BackupKeys.Load(KeyPath);
    }

    private async Task<Shell.Ran> RestoreAsync(params string[] lines)
    {
        await File.WriteAllLinesAsync(KeyPath, lines);
        return await Shell.RunAsync(["backup", "restore", Target, "--key-file", KeyPath, "--data", $"{_directory}/data"], [], isTerminal: false, _ => null);
    }
}
