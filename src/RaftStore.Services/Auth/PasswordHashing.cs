using System.Buffers.Text;
using System.Collections.Concurrent;
using System.Globalization;
using System.Net;
using System.Security.Cryptography;
using System.Text;
using System.Text.RegularExpressions;
using System.Threading.RateLimiting;
using Microsoft.AspNetCore.Identity;
using Microsoft.Extensions.Options;
using RaftStore.Services.Errors;

namespace RaftStore.Services.Auth;

/// <summary>Hashes and checks passwords. Each hash takes about 0.1 s of CPU time, so only one hash is computed at a time.</summary>
internal sealed partial class PasswordHashing : IDisposable
{
    /// <summary>The maximum password length.</summary>
    public const int MaxLength = 1024;

    /// <summary>The maximum number of failed logins per minute for one user from one address.</summary>
    private const int MaxFailures = 10;

    /// <summary>The maximum number of failed logins per minute from one address, across all users.</summary>
    private const int MaxAddressFailures = 100;

    /// <summary>The maximum number of queued password checks per address. At most this many addresses may have password checks in the queue. Addresses are
    /// served round-robin.</summary>
    private const int MaxWaiting = 1000;

    /// <summary>The maximum bcrypt cost, at which a hash takes about a second. etcd's default is 10.</summary>
    private const int MaxBcryptCost = 14;

    private const int Iterations = 210_000;
    private const int MaxRemembered = 10_000;

    private static readonly TimeSpan Minute = TimeSpan.FromMinutes(1);

    private readonly PasswordHasher<string> _hasher;
    private readonly ConcurrencyLimiter _hashing = new(new ConcurrencyLimiterOptions { PermitLimit = 1, QueueLimit = MaxWaiting });
    private readonly LazyPartitionedLimiter<(string User, IPAddress From)> _failures = Limiter<(string User, IPAddress From)>(MaxFailures);
    private readonly LazyPartitionedLimiter<(string User, IPAddress From)> _misses = Limiter<(string User, IPAddress From)>(MaxFailures);
    private readonly LazyPartitionedLimiter<IPAddress> _addressFailures = Limiter<IPAddress>(MaxAddressFailures);
    private readonly LazyPartitionedLimiter<IPAddress> _hashingByAddress = new(
        address => RateLimitPartition.GetConcurrencyLimiter(address, _ => new ConcurrencyLimiterOptions { PermitLimit = 1, QueueLimit = MaxWaiting }));

    /// <summary>A cache of verified passwords, indexed by the account's stored hash. Without the cache, a client that sends its password with every request
    /// would wait for hashing each time. The cache holds only keyed hashes of the passwords, and the hash key never leaves this process.</summary>
    private readonly ConcurrentDictionary<string, UInt128> _verified = new(StringComparer.Ordinal);

    private readonly byte[] _key = RandomNumberGenerator.GetBytes(32);
    private readonly Lazy<string> _dummyHash;

    /// <param name="iterations">The cost of a new hash. Only tests lower it.</param>
    public PasswordHashing(int iterations = Iterations)
    {
        _hasher = new PasswordHasher<string>(Options.Create(new PasswordHasherOptions { IterationCount = iterations }));
        _dummyHash = new Lazy<string>(() => _hasher.HashPassword("", Convert.ToHexString(RandomNumberGenerator.GetBytes(32))));
    }

    /// <inheritdoc/>
    public void Dispose()
    {
        _hashing.Dispose();
        _failures.Dispose();
        _misses.Dispose();
        _addressFailures.Dispose();
        _hashingByAddress.Dispose();
    }

    /// <summary>Parses a base64-encoded bcrypt hash from a client of etcd's API.</summary>
    /// <returns>The hash, or an error if the text is not a valid hash.</returns>
    public static (string? Hash, Problem? Problem) ReadBcrypt(string base64) =>
        Base64.IsValid(base64) && Encoding.Latin1.GetString(Convert.FromBase64String(base64)) is var hash && BcryptHash().Match(hash) is { Success: true } match
        && int.Parse(match.Groups[1].ValueSpan, CultureInfo.InvariantCulture) is >= 4 and <= MaxBcryptCost
            ? (hash, null) : (null, new Problem(ProblemType.InvalidRequest, $"hashedPassword must be a bcrypt hash of cost 4 to {MaxBcryptCost}, in base64."));

    /// <summary>Hashes a new password.</summary>
    /// <returns>The hash, or an error.</returns>
    public async ValueTask<(string? Hash, Problem? Problem)> HashAsync(string password)
    {
        if (password.Length is 0 or > MaxLength)
        {
            return (null, new Problem(ProblemType.InvalidRequest, $"A password has 1 to {MaxLength} characters."));
        }

        using RateLimitLease turn = await _hashing.AcquireAsync();
        return turn.IsAcquired ? (await Task.Run(() => _hasher.HashPassword("", password)), null) : (null, TooBusy());
    }

    /// <summary>True if the password was verified recently and is still current. The result is always false if the client's address has too many failed logins.
    /// An attacker cannot use the password cache to bypass the limits on failed logins in <see cref="CheckAsync"/>.</summary>
    public bool Remembers(AuthAccount account, string password, IPAddress? from)
    {
        (string, IPAddress) who = (account.Name, from ?? IPAddress.None);
        if (!_verified.TryGetValue(account.Secret, out UInt128 right))
        {
            return false;
        }

        bool isCorrect = right == DigestOf(password);
        using RateLimitLease mayMiss = _misses.AttemptAcquire(who, permitCount: isCorrect ? 0 : 1);
        using RateLimitLease mayTry = _failures.AttemptAcquire(who, permitCount: 0);
        return isCorrect && mayMiss.IsAcquired && mayTry.IsAcquired;
    }

    /// <summary>Checks a password. The check takes the same time if the user does not exist or has no password.</summary>
    /// <param name="account">The user; null if there is none with that name.</param>
    /// <param name="from">Where the request comes from.</param>
    /// <returns>Null if the password is correct.</returns>
    public async ValueTask<Problem?> CheckAsync(string user, AuthAccount? account, string password, IPAddress? from)
    {
        IPAddress address = from ?? IPAddress.None;
        (string, IPAddress) who = (user, address);
        if (!AuthRecord.IsName(user) || password.Length > MaxLength)
        {
            return Wrong(address);
        }

        // The failure limits are checked after the wait, so that queued guesses cannot bypass them.
        using RateLimitLease permit = await _hashingByAddress.AcquireAsync(address);
        using RateLimitLease mayTryAny = _addressFailures.AttemptAcquire(address, permitCount: 0);
        if (!mayTryAny.IsAcquired)
        {
            return MustWait($"There were {MaxAddressFailures} wrong passwords from your address in a minute.");
        }

        using RateLimitLease mayTry = _failures.AttemptAcquire(who, permitCount: 0);
        if (!mayTry.IsAcquired)
        {
            return MustWait($"There were {MaxFailures} wrong passwords in a minute.");
        }

        if (permit.IsAcquired && account is not null && _verified.TryGetValue(account.Secret, out UInt128 right) && right == DigestOf(password))
        {
            return null;
        }

        using RateLimitLease? turn = permit.IsAcquired ? await _hashing.AcquireAsync() : null;
        if (turn?.IsAcquired != true)
        {
            return TooBusy();
        }

        string hash = account?.Secret is { Length: > 0 } own and not AuthAccount.LockedSecret ? own : _dummyHash.Value;
        bool isCorrect = await Task.Run(() => account is { HasBcryptHash: true }
            ? BCrypt.Net.BCrypt.Verify(password, hash) : _hasher.VerifyHashedPassword("", hash, password) != PasswordVerificationResult.Failed);
        if (!isCorrect || account is null || password.Length == 0)
        {
            _failures.AttemptAcquire(who).Dispose();
            return Wrong(address);
        }

        if (_verified.Count >= MaxRemembered)
        {
            _verified.Clear();
        }

        _verified[account.Secret] = DigestOf(password);
        return null;
    }

    private static LazyPartitionedLimiter<TKey> Limiter<TKey>(int maxFailures)
        where TKey : notnull => new(key =>
            RateLimitPartition.GetFixedWindowLimiter(key, _ => new FixedWindowRateLimiterOptions { PermitLimit = maxFailures, Window = Minute }));

    [GeneratedRegex(@"^\$2[aby]\$([0-9]{2})\$[./A-Za-z0-9]{53}\z")]
    private static partial Regex BcryptHash();

    private static Problem TooBusy() => new(ProblemType.Overloaded, "Too many passwords are being checked. Try again, or log in once and use the token.");

    private Problem Wrong(IPAddress address)
    {
        _addressFailures.AttemptAcquire(address).Dispose();
        return new Problem(ProblemType.Unauthenticated, "The user name or the password is wrong.");
    }

    private UInt128 DigestOf(string password) => new TokenHash(HMACSHA256.HashData(_key, Encoding.UTF8.GetBytes(password))).Value;

    private static Problem MustWait(string why) => new(ProblemType.RateLimited, why + " Wait for a minute.") { RetryAfterSeconds = 60 };
}
