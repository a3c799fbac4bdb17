using System.Text;
using Microsoft.AspNetCore.Identity;
using Microsoft.Extensions.Options;

namespace RaftStore.Services.Auth;

/// <summary>
/// Hashes passwords with bcrypt, as etcd does, so that they survive a move to etcd. bcrypt reads only 72 bytes
/// including a final zero, so longer passwords and those with a zero byte get PBKDF2.
/// </summary>
internal sealed class PortablePasswordHasher : IPasswordHasher<string>
{
    /// <summary>etcd's default.</summary>
    private const int BcryptCost = 10;

    private const int MaxBcryptBytes = 71;
    private const int Iterations = 210_000;

    private readonly PasswordHasher<string> _pbkdf2 = new(
        Options.Create(new PasswordHasherOptions { IterationCount = Iterations })
    );

    /// <inheritdoc/>
    public string HashPassword(string user, string password) =>
        Encoding.UTF8.GetByteCount(password) <= MaxBcryptBytes && !password.Contains('\0')
            ? BCrypt.Net.BCrypt.HashPassword(password, BcryptCost)
            : _pbkdf2.HashPassword(user, password);

    /// <inheritdoc/>
    public PasswordVerificationResult VerifyHashedPassword(string user, string hashedPassword, string providedPassword)
    {
        if (!hashedPassword.StartsWith('$'))
        {
            return _pbkdf2.VerifyHashedPassword(user, hashedPassword, providedPassword);
        }

        return BCrypt.Net.BCrypt.Verify(providedPassword, hashedPassword)
            ? PasswordVerificationResult.Success
            : PasswordVerificationResult.Failed;
    }
}
