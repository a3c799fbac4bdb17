using System.Buffers.Text;
using System.Collections.Concurrent;
using System.Net;
using System.Security.Cryptography;
using System.Text;
using System.Threading.RateLimiting;
using Microsoft.AspNetCore.Identity;
using RaftStore.Backup.EtcdFiles;
using RaftStore.Cluster.Limits;
using RaftStore.Services.Errors;

namespace RaftStore.Services.Auth;

/// <summary>
/// Hashes and checks passwords. Each hash takes about 0.1 s of CPU time, so only one hash is computed at a time.
/// </summary>
internal sealed partial class PasswordHashing : IDisposable
{
    /// <summary>The maximum password length.</summary>
    public const int MaxLength = 1024;

    /// <summary>The maximum number of different wrong passwords per minute for one user from one address.</summary>
    private const int MaxFailures = 10;

    /// <summary>
    /// The maximum number of different wrong passwords per minute from one address, across all users.
    /// </summary>
    private const int MaxAddressFailures = 100;

    /// <summary>
    /// The maximum number of queued password checks per address. At most this many addresses may have password checks
    /// in the queue. Addresses are served round-robin.
    /// </summary>
    private const int MaxWaiting = 1000;

    private const int MaxRemembered = 10_000;

    private static readonly TimeSpan Minute = TimeSpan.FromMinutes(1);

    private readonly IPasswordHasher<string> _hasher;
    private readonly ILogger _log;
    private readonly TimeProvider _time;
    private readonly LogThrottle _warnings = new(intervalMs: 1000);
    private readonly ConcurrencyLimiter _hashing = new(
        new ConcurrencyLimiterOptions { PermitLimit = 1, QueueLimit = MaxWaiting }
    );
    private readonly LazyPartitionedLimiter<(string User, IPAddress From)> _failures = Limiter<(
        string User,
        IPAddress From
    )>(MaxFailures);
    private readonly LazyPartitionedLimiter<(string User, IPAddress From)> _misses = Limiter<(
        string User,
        IPAddress From
    )>(MaxFailures);
    private readonly LazyPartitionedLimiter<IPAddress> _addressFailures = Limiter<IPAddress>(MaxAddressFailures);
    private readonly LazyPartitionedLimiter<IPAddress> _hashingByAddress = new(address =>
        RateLimitPartition.GetConcurrencyLimiter(address, _ => new ConcurrencyLimiterOptions
        {
            PermitLimit = 1,
            QueueLimit = MaxWaiting,
        })
    );

    /// <summary>
    /// A cache of verified passwords, indexed by the account's stored hash. Without the cache, a client that sends its
    /// password with every request would wait for hashing each time. The cache holds only keyed hashes of the
    /// passwords, and the hash key never leaves this process.
    /// </summary>
    private readonly ConcurrentDictionary<string, UInt128> _verified = new(StringComparer.Ordinal);

    /// <summary>
    /// The guesses that were found wrong; see <see cref="GuessOf"/>. Repeating one teaches an attacker nothing, so it
    /// is neither hashed nor counted again. Otherwise a client with an old password would lock out all others at its
    /// address.
    /// </summary>
    private readonly ConcurrentDictionary<UInt128, bool> _wrong = new();

    private readonly byte[] _key = RandomNumberGenerator.GetBytes(32);
    private readonly Lazy<string> _dummyHash;

    /// <param name="log">Gets a warning for refused logins.</param>
    /// <param name="time">The clock that spaces the warnings.</param>
    /// <param name="hasher">The slow hash. Only tests and the simulator replace it.</param>
    public PasswordHashing(ILogger<PasswordHashing> log, TimeProvider time, IPasswordHasher<string>? hasher = null)
    {
        (_log, _time) = (log, time);
        _hasher = hasher ?? new PortablePasswordHasher();
        _dummyHash = new Lazy<string>(() =>
            _hasher.HashPassword("", Convert.ToHexString(RandomNumberGenerator.GetBytes(32)))
        );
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
        Base64.IsValid(base64)
        && Encoding.Latin1.GetString(Convert.FromBase64String(base64)) is var hash
        && Bcrypt.IsUsable(hash)
            ? (hash, null)
            : (
                null,
                new Problem(
                    ProblemType.InvalidRequest,
                    $"hashedPassword must be a bcrypt hash of cost 4 to {Bcrypt.MaxCost}, in base64."
                )
            );

    /// <summary>Hashes a new password.</summary>
    /// <returns>The hash, or an error.</returns>
    public async ValueTask<(string? Hash, Problem? Problem)> HashAsync(string password)
    {
        if (password.Length is 0 or > MaxLength)
        {
            return (null, new Problem(ProblemType.InvalidRequest, $"A password has 1 to {MaxLength} characters."));
        }

        using RateLimitLease turn = await _hashing.AcquireAsync();

        // Hash on the thread pool: the caller may be on a thread that serves sockets.
        await Task.Yield();
        return turn.IsAcquired ? (_hasher.HashPassword("", password), null) : (null, TooBusy());
    }

    /// <summary>
    /// True if the password was verified recently and is still current. The result is always false if the client's
    /// address has too many failed logins. An attacker cannot use the password cache to bypass the limits on failed
    /// logins in <see cref="CheckAsync"/>.
    /// </summary>
    public bool Remembers(AuthAccount account, string password, IPAddress? from)
    {
        (string, IPAddress) who = (account.Name, from ?? IPAddress.None);
        if (!_verified.TryGetValue(account.Secret, out UInt128 right))
        {
            return false;
        }

        bool isCorrect = right == DigestOf(password);
        bool isNewGuess = !isCorrect && !_wrong.ContainsKey(GuessOf(account.Name, account, password));
        using RateLimitLease mayMiss = _misses.AttemptAcquire(who, permitCount: isNewGuess ? 1 : 0);
        using RateLimitLease mayTry = _failures.AttemptAcquire(who, permitCount: 0);
        return isCorrect && mayMiss.IsAcquired && mayTry.IsAcquired;
    }

    /// <summary>
    /// Checks a password. The check takes the same time if the user does not exist or has no password.
    /// </summary>
    /// <param name="account">The user; null if there is none with that name.</param>
    /// <param name="from">Where the request comes from.</param>
    /// <param name="cancellationToken">Takes the check out of the queue.</param>
    /// <returns>Null if the password is correct.</returns>
    public async ValueTask<Problem?> CheckAsync(
        string user,
        AuthAccount? account,
        string password,
        IPAddress? from,
        CancellationToken cancellationToken
    )
    {
        IPAddress address = from ?? IPAddress.None;
        try
        {
            Problem? refused =
                AuthRecord.IsName(user) && password.Length <= MaxLength
                    ? await CheckInTurnAsync(user, account, password, address, cancellationToken)
                    : Wrong();
            if (refused is not null && _warnings.TryPass((long)_time.GetElapsedTime(0).TotalMilliseconds, out int held))
            {
                // A name that belongs to no user may be a password that was typed into the wrong field.
                LogRefused(_log, account?.Name ?? "an unknown user", address, refused.Detail, held);
            }

            return refused;
        }
        catch (OperationCanceledException) when (cancellationToken.IsCancellationRequested)
        {
            // An error rather than an exception, so that the audit log does not record a success.
            return TooBusy();
        }
    }

    private async ValueTask<Problem?> CheckInTurnAsync(
        string user,
        AuthAccount? account,
        string password,
        IPAddress address,
        CancellationToken cancellationToken
    )
    {
        // The failure limits are checked after the wait, so that queued guesses cannot bypass them.
        using RateLimitLease permit = await _hashingByAddress.AcquireAsync(address, cancellationToken);
        using RateLimitLease mayTryAny = _addressFailures.AttemptAcquire(address, permitCount: 0);
        if (!mayTryAny.IsAcquired)
        {
            return MustWait($"There were {MaxAddressFailures} wrong passwords from your address in a minute.");
        }

        using RateLimitLease mayTry = _failures.AttemptAcquire((user, address), permitCount: 0);
        if (!mayTry.IsAcquired)
        {
            return MustWait($"There were {MaxFailures} wrong passwords in a minute.");
        }

        // Remembers counts its misses. A plain lookup here would let an attacker guess for free, by cancelling each
        // login that has to wait.
        if (permit.IsAcquired && account is not null && Remembers(account, password, address))
        {
            return null;
        }

        using RateLimitLease? turn = permit.IsAcquired
            ? await _hashing.AcquireAsync(permitCount: 1, cancellationToken)
            : null;
        return turn?.IsAcquired == true ? await VerifyAsync(user, account, password, address) : TooBusy();
    }

    /// <summary>
    /// Hashes a password, unless an earlier login in the queue had the same one. The caller must hold
    /// <see cref="_hashing"/>.
    /// </summary>
    private async ValueTask<Problem?> VerifyAsync(string user, AuthAccount? account, string password, IPAddress address)
    {
        UInt128 guess = GuessOf(user, account, password);
        if (_wrong.ContainsKey(guess))
        {
            return Wrong();
        }

        if (
            account is not null
            && _verified.TryGetValue(account.Secret, out UInt128 right)
            && right == DigestOf(password)
        )
        {
            return null;
        }

        // Hash on the thread pool: the caller may be on a thread that serves sockets.
        await Task.Yield();
        string hash = account is { HasPassword: true } ? account.Secret : _dummyHash.Value;
        bool isCorrect = account is { HasBcryptHash: true }
            ? BCrypt.Net.BCrypt.Verify(password, hash)
            : _hasher.VerifyHashedPassword("", hash, password) != PasswordVerificationResult.Failed;
        if (!isCorrect || account is null || password.Length == 0)
        {
            Remember(_wrong, guess, true);
            _failures.AttemptAcquire((user, address)).Dispose();
            _addressFailures.AttemptAcquire(address).Dispose();
            return Wrong();
        }

        Remember(_verified, account.Secret, DigestOf(password));
        return null;
    }

    private static void Remember<TKey, TValue>(ConcurrentDictionary<TKey, TValue> cache, TKey key, TValue value)
        where TKey : notnull
    {
        if (cache.Count >= MaxRemembered)
        {
            cache.Clear();
        }

        cache[key] = value;
    }

    private static LazyPartitionedLimiter<TKey> Limiter<TKey>(int maxFailures)
        where TKey : notnull =>
        new(key =>
            RateLimitPartition.GetFixedWindowLimiter(key, _ => new FixedWindowRateLimiterOptions
            {
                PermitLimit = maxFailures,
                Window = Minute,
            })
        );

    private static Problem TooBusy() =>
        new(
            ProblemType.Overloaded,
            "Too many passwords are being checked. Try again, or log in once and use the token."
        );

    private static Problem Wrong() => new(ProblemType.Unauthenticated, "The user name or the password is wrong.");

    [LoggerMessage(
        1150,
        LogLevel.Warning,
        "Refused a login as {User} from {Address}: {Reason} {Held} more were refused since the last such line"
    )]
    private static partial void LogRefused(ILogger logger, string user, IPAddress address, string reason, int held);

    /// <summary>
    /// Identifies a guess. It includes the user's stored hash, because a wrong password may become the right one.
    /// </summary>
    private UInt128 GuessOf(string user, AuthAccount? account, string password) =>
        DigestOf($"{user.Length} {user}{account?.Secret} {password}");

    private UInt128 DigestOf(string password) =>
        new TokenHash(HMACSHA256.HashData(_key, Encoding.UTF8.GetBytes(password))).Value;

    private static Problem MustWait(string why) =>
        new(ProblemType.RateLimited, why + " Wait for a minute.") { RetryAfterSeconds = 60 };
}
