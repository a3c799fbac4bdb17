using System.Security.Cryptography;
using System.Text;
using RaftStore.Kvctl.Tests.Fakes;

namespace RaftStore.Backup.Tests;

/// <summary>Which part of a key file encrypts, and which files are refused.</summary>
public sealed class BackupKeysTests : IDisposable
{
    private const string Hex = "00112233445566778899aabbccddeeff00112233445566778899AABBCCDDEEFF",
        Base64 = "q83vASNFZ4mrze8BI0VniavN7wEjRWeJq83vASNF+/8=";
    private const string Comment = "# RaftStore backup key, do not delete",
        Passphrase = "correct horse battery staple, twice over";

    private readonly DirectoryInfo _directory = Directory.CreateTempSubdirectory("kvctl-test-");

    private string KeyPath => Path.Combine(_directory.FullName, "key");

    private string Target => Path.Combine(_directory.FullName, "target");

    public void Dispose() => _directory.Delete(recursive: true);

    [Theory]
    [InlineData(Hex, Hex)]
    [InlineData($"{Comment}\n{Hex}\n", Hex)]
    [InlineData($"  # short\r\n\r\n {Base64} \r\n{Hex}\r\n", Base64)]
    [InlineData($"\uFEFF{Hex}\n", Hex)]
    [InlineData($"# clé\n{Hex}\n{Base64}\n", Hex)]
    public void Load_KeyAmongOtherLines_EncryptsWithTheKey(string content, string key)
    {
        BackupKeys keys = Load(Encoding.UTF8.GetBytes(content));

        Assert.Equal(IdOf(Encoding.UTF8.GetBytes(key)), keys.Id);
    }

    [Theory]
    [InlineData("")]
    [InlineData(Comment)]
    [InlineData($"#{Hex}")]
    [InlineData($"{Passphrase}\n{Hex}")]
    [InlineData($"{Hex}\n{Passphrase}")]
    [InlineData($"short\n{Hex}")]
    [InlineData($"// the key of the production cluster\n{Hex}")]
    [InlineData($"-----BEGIN RAFTSTORE BACKUP KEY-----\n{Base64}")]
    [InlineData($"KEY={Hex}")]
    [InlineData($"{Hex} # since March")]
    [InlineData("00112233445566778899aabbccddeeff")]
    [InlineData("éééééééééééééééé")]
    public void Load_NoKeyOrALineThatIsNone_IsRefused(string content)
    {
        BackupException failure = Assert.Throws<BackupException>(() => Load(Encoding.UTF8.GetBytes(content)));

        Assert.Contains("openssl rand -hex 32", failure.Message);
    }

    [Fact]
    public void Load_BinaryFile_IsAKeyOnlyWith32Bytes()
    {
        byte[] content = [.. Enumerable.Range(0, 32).Select(i => (byte)(i * 7))];

        Assert.Equal(IdOf(content), Load(content).Id);
        Assert.Throws<BackupException>(() => Load([.. content, 1]));
    }

    [Fact]
    public async Task Restore_OnlyTheCommentOfTheKeyFile_IsRefused()
    {
        await File.WriteAllLinesAsync(KeyPath, [Comment, Hex]);
        using ArchiveFixture source = new(Target, KeyPath);
        source.Backup();

        Assert.Equal(2, (await RestoreAsync(Comment)).Code);
        Assert.Equal(0, (await RestoreAsync(Hex)).Code);
    }

    private static string IdOf(byte[] secret) =>
        Convert.ToHexStringLower(
            HKDF.DeriveKey(
                HashAlgorithmName.SHA256,
                secret,
                outputLength: 4,
                info: "raftstore backup key id"u8.ToArray()
            )
        );

    private BackupKeys Load(byte[] content)
    {
        File.WriteAllBytes(KeyPath, content);
        return BackupKeys.Load(KeyPath);
    }

    private async Task<Shell.Ran> RestoreAsync(params string[] lines)
    {
        await File.WriteAllLinesAsync(KeyPath, lines);
        return await Shell.RunAsync([
            "backup",
            "restore",
            Target,
            "--key-file",
            KeyPath,
            "--data",
            $"{_directory}/data",
        ]);
    }
}
