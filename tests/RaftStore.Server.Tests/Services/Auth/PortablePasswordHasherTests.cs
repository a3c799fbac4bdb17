using Microsoft.AspNetCore.Identity;
using RaftStore.Backup.EtcdFiles;
using RaftStore.Services.Auth;

namespace RaftStore.Services.Tests.Auth;

public sealed class PortablePasswordHasherTests
{
    // bcrypt would ignore what follows 72 bytes, and take "p\0p" for "p".
    [Theory]
    [InlineData("p", 71, true)]
    [InlineData("é", 36, false)]
    [InlineData("p\0p", 1, false)]
    public void Hash_Password_IsBcryptIfThatReadsAllOfIt(string part, int count, bool isBcrypt)
    {
        (PortablePasswordHasher hasher, string password) = (new(), string.Concat(Enumerable.Repeat(part, count)));

        string hash = hasher.HashPassword("", password);

        Assert.Equal(isBcrypt, Bcrypt.IsUsable(hash));
        Assert.Equal(PasswordVerificationResult.Success, hasher.VerifyHashedPassword("", hash, password));
        Assert.All(["", password + new string('x', 900)], wrong =>
            Assert.Equal(PasswordVerificationResult.Failed, hasher.VerifyHashedPassword("", hash, wrong))
        );
    }
}
