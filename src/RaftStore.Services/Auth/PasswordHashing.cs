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
/// Thread-safe.
/// </summary>
/// <remarks>
/// Anybody can ask for a check, so a check takes these steps, and ends at the first one that decides it:
/// <list type="number">
/// <item>It waits behind the other checks from its address.</item>
/// <item>It is refused if its address has sent too many wrong passwords, in total or for this user.</item>
/// <item>It succeeds if the cache <see cref="Remembers"/> the password.</item>
/// <item>It waits for its turn to hash. Each address has at most one check here, so addresses take turns.</item>
/// <item>It takes the result of an earlier check of the same password, if there is one.</item>
/// <item>It hashes the password and caches the result. A wrong password counts against the limits of step 2.</item>
/// </list>
/// </remarks>
internal sealed partial class PasswordHashing : IDisposable
{
    /// <summary>The maximum password length.</summary>
    public const int MaxLength = 1024;

    /// <summary>The maximum number of different wrong passwords per minute for one user from one address.</summary>
    private const int MaxUserFailures = 10;

    /// <summary>
    /// The maximum number of different wrong passwords per minute from one address, across all users.
    /// </summary>
    private const int MaxAddressFailures = 100;

    /// <summary>The maximum length of each address's queue, and of the queue for hashing.</summary>
    private const int MaxWaiting = 1000;

    /// <summary>The maximum number of entries in each cache. A full cache is emptied.</summary>
    private const int MaxRemembered = 10_000;

    private readonly IPasswordHasher<string> _hasher;
    private readonly ILogger _log;
    private readonly TimeProvider _time;
    private readonly LogThrottle _warnings = new(intervalMs: 1000);

    /// <summary>Admits one check at a time from each address. A check keeps its turn until it ends.</summary>
    private readonly LazyPartitionedLimiter<IPAddress> _addressQueues = new(address =>
        RateLimitPartition.GetConcurrencyLimiter(address, _ => OneAtATime())
    );

    /// <summary>Admits one hash at a time.</summary>
    private readonly ConcurrencyLimiter _hashQueue = new(OneAtATime());

    // These count the passwords that hashing has found wrong.
    private readonly FailureLimiter<(string User, IPAddress From)> _userFailures = new(MaxUserFailures);
    private readonly FailureLimiter<IPAddress> _addressFailures = new(MaxAddressFailures);

    /// <summary>
    /// Counts the guesses that differed from the cached password. A miss already tells an attacker that the guess is
    /// wrong, so it must count even if the guess is never hashed.
    /// </summary>
    private readonly FailureLimiter<(string User, IPAddress From)> _cacheMisses = new(MaxUserFailures);

    private readonly FailureLimiter<string> _ownChanges = new(MaxUserFailures);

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

    private readonly byte[] _digestKey = RandomNumberGenerator.GetBytes(32);

    /// <summary>Stands in for the hash of a user who does not exist or has no password.</summary>
    private readonly Lazy<string> _dummyHash;

    /// <param name="log">Gets a warning for refused logins.</param>
    /// <param name="time">The clock that spaces the warnings.</param>
    /// <param name="hasher">The slow hash. Only tests and the simulator replace it.</param>
    public PasswordHashing(ILogger<PasswordHashing> log, TimeProvider time, IPasswordHasher<string>? hasher = null)
    {
        _log = log;
        _time = time;
        _hasher = hasher ?? new PortablePasswordHasher();
        _dummyHash = new Lazy<string>(() =>
            _hasher.HashPassword("", Convert.ToHexString(RandomNumberGenerator.GetBytes(32)))
        );
    }

    /// <inheritdoc/>
    public void Dispose()
    {
        _hashQueue.Dispose();
        _userFailures.Dispose();
        _cacheMisses.Dispose();
        _addressFailures.Dispose();
        _addressQueues.Dispose();
        _ownChanges.Dispose();
    }

    /// <summary>
    /// Counts a user's change of their own password. Each makes concurrent changes of the rules start again, so without
    /// a limit, a user could hold off their own removal.
    /// </summary>
    /// <returns>The error, if there were too many.</returns>
    public Problem? CountOwnChange(string user) =>
        _ownChanges.TryCount(user) ? null : MustWait("This password was changed too often.");

    /// <summary>Parses a base64-encoded bcrypt hash from a client of etcd's API.</summary>
    /// <returns>The hash, or an error if the text is not a valid hash.</returns>
    public static (string? Hash, Problem? Problem) ReadBcrypt(string base64)
    {
        if (Base64.IsValid(base64))
        {
            string hash = Encoding.Latin1.GetString(Convert.FromBase64String(base64));
            if (Bcrypt.IsUsable(hash))
            {
                return (hash, null);
            }
        }

        string detail = $"hashedPassword must be a bcrypt hash of cost 4 to {Bcrypt.MaxCost}, in base64.";
        return (null, new Problem(ProblemType.InvalidRequest, detail));
    }

    /// <summary>Hashes a new password.</summary>
    /// <returns>The hash, or an error.</returns>
    public async ValueTask<(string? Hash, Problem? Problem)> HashAsync(string password)
    {
        if (password.Length is 0 or > MaxLength)
        {
            return (null, new Problem(ProblemType.InvalidRequest, $"A password has 1 to {MaxLength} characters."));
        }

        using RateLimitLease turn = await _hashQueue.AcquireAsync();

        // Hash on the thread pool: the caller may be on a thread that serves sockets.
        await Task.Yield();
        return turn.IsAcquired ? (_hasher.HashPassword("", password), null) : (null, TooBusy());
    }

    /// <summary>
    /// True if the password was verified recently and is still current. The result is always false if the client's
    /// address has sent too many wrong passwords for this user, so that an attacker cannot use the cache to bypass the
    /// limits of <see cref="CheckAsync"/>.
    /// </summary>
    public bool Remembers(AuthAccount account, string password, IPAddress? from)
    {
        if (!_verified.TryGetValue(account.Secret, out UInt128 right))
        {
            return false;
        }

        (string, IPAddress) who = (account.Name, from ?? IPAddress.None);
        bool isCorrect = right == DigestOf(password);
        bool isNewGuess = !isCorrect && !_wrong.ContainsKey(GuessOf(account.Name, account, password));

        // Only a new wrong guess is counted. Any other password is just checked against the limit.
        bool hasMissedTooOften = isNewGuess ? !_cacheMisses.TryCount(who) : _cacheMisses.IsBlocked(who);
        bool hasFailedTooOften = _userFailures.IsBlocked(who);
        return isCorrect && !hasMissedTooOften && !hasFailedTooOften;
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
            bool isWellFormed = AuthRecord.IsName(user) && password.Length <= MaxLength;
            Problem? refused = isWellFormed
                ? await CheckInTurnAsync(user, account, password, address, cancellationToken)
                : Wrong();
            if (refused is not null)
            {
                Warn(account, address, refused);
            }

            return refused;
        }
        catch (OperationCanceledException) when (cancellationToken.IsCancellationRequested)
        {
            // An error rather than an exception, so that the audit log does not record a success.
            return TooBusy();
        }
    }

    /// <summary>Takes a check through both queues, and applies the limits on the way.</summary>
    private async ValueTask<Problem?> CheckInTurnAsync(
        string user,
        AuthAccount? account,
        string password,
        IPAddress address,
        CancellationToken cancellationToken
    )
    {
        // The failure limits are checked after the wait, so that queued guesses cannot bypass them.
        using RateLimitLease addressTurn = await _addressQueues.AcquireAsync(address, cancellationToken);
        if (_addressFailures.IsBlocked(address))
        {
            return MustWait($"There were {MaxAddressFailures} wrong passwords from your address in a minute.");
        }

        if (_userFailures.IsBlocked((user, address)))
        {
            return MustWait($"There were {MaxUserFailures} wrong passwords in a minute.");
        }

        if (!addressTurn.IsAcquired)
        {
            return TooBusy();
        }

        // Remembers counts its misses. IsVerified does not, so here it would let an attacker guess for free, by
        // cancelling each login that has to wait.
        if (account is not null && Remembers(account, password, address))
        {
            return null;
        }

        using RateLimitLease hashTurn = await _hashQueue.AcquireAsync(permitCount: 1, cancellationToken);
        if (!hashTurn.IsAcquired)
        {
            return TooBusy();
        }

        return await VerifyAsync(user, account, password, address);
    }

    /// <summary>
    /// Hashes a password, unless an earlier login in the queue had the same one. The caller must hold the turn of
    /// <see cref="_hashQueue"/>.
    /// </summary>
    private async ValueTask<Problem?> VerifyAsync(string user, AuthAccount? account, string password, IPAddress address)
    {
        UInt128 guess = GuessOf(user, account, password);
        if (_wrong.ContainsKey(guess))
        {
            return Wrong();
        }

        if (account is not null && IsVerified(account, password))
        {
            return null;
        }

        // Hash on the thread pool: the caller may be on a thread that serves sockets.
        await Task.Yield();

        // Hash even for an unknown user, so that the response time does not reveal which users exist.
        bool matches = MatchesHash(account, password);
        if (matches && account is not null && password.Length > 0)
        {
            Remember(_verified, account.Secret, DigestOf(password));
            return null;
        }

        Remember(_wrong, guess, true);
        _userFailures.TryCount((user, address));
        _addressFailures.TryCount(address);
        return Wrong();
    }

    private bool IsVerified(AuthAccount account, string password) =>
        _verified.TryGetValue(account.Secret, out UInt128 right) && right == DigestOf(password);

    /// <summary>Computes the slow hash, and compares it with the stored one.</summary>
    private bool MatchesHash(AuthAccount? account, string password)
    {
        string hash = account is { HasPassword: true } ? account.Secret : _dummyHash.Value;
        return account is { HasBcryptHash: true }
            ? BCrypt.Net.BCrypt.Verify(password, hash)
            : _hasher.VerifyHashedPassword("", hash, password) != PasswordVerificationResult.Failed;
    }

    /// <summary>
    /// Identifies a guess. It includes the user's stored hash, because a wrong password may become the right one.
    /// </summary>
    private UInt128 GuessOf(string user, AuthAccount? account, string password) =>
        DigestOf($"{user.Length} {user}{account?.Secret} {password}");

    /// <summary>A fast, keyed hash for the caches.</summary>
    private UInt128 DigestOf(string password) =>
        new TokenHash(HMACSHA256.HashData(_digestKey, Encoding.UTF8.GetBytes(password))).Value;

    private void Warn(AuthAccount? account, IPAddress address, Problem refused)
    {
        long nowMs = (long)_time.GetElapsedTime(0).TotalMilliseconds;
        if (_warnings.TryPass(nowMs, out int held))
        {
            // A name that belongs to no user may be a password that was typed into the wrong field.
            LogRefused(_log, account?.Name ?? "an unknown user", address, refused.Detail, held);
        }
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

    private static ConcurrencyLimiterOptions OneAtATime() => new() { PermitLimit = 1, QueueLimit = MaxWaiting };

    private static Problem TooBusy() =>
        new(
            ProblemType.Overloaded,
            "Too many passwords are being checked. Try again, or log in once and use the token."
        );

    private static Problem Wrong() => new(ProblemType.Unauthenticated, "The user name or the password is wrong.");

    private static Problem MustWait(string why) =>
        new(ProblemType.RateLimited, why + " Wait for a minute.") { RetryAfterSeconds = 60 };

    [LoggerMessage(
        1150,
        LogLevel.Warning,
        "Refused a login as {User} from {Address}: {Reason} {Held} more were refused since the last such line"
    )]
    private static partial void LogRefused(ILogger logger, string user, IPAddress address, string reason, int held);
}
