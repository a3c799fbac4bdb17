using System.Net;
using Microsoft.AspNetCore.Identity;
using Microsoft.Extensions.Logging;
using Microsoft.Extensions.Time.Testing;
using RaftStore.Kv.Auth;
using RaftStore.Services.Auth;
using RaftStore.Services.Errors;

namespace RaftStore.Services.Tests.Auth;

public sealed class PasswordHashingTests : IDisposable
{
    private static readonly AuthAccount Ada = new(
        "ada",
        IsToken: false,
        Number: 10,
        Secret: "hers",
        SecretRevision: 0,
        ExpiresMs: 0,
        Roles: []
    );

    private readonly GatedHasher _hasher = new();
    private readonly LineLogger _log = new();
    private readonly PasswordHashing _passwords;

    public PasswordHashingTests() =>
        _passwords = new(new Logger<PasswordHashing>(_log), new FakeTimeProvider(), _hasher);

    public void Dispose()
    {
        _passwords.Dispose();
        _hasher.Gate.Dispose();
        _log.Dispose();
    }

    [Theory]
    [InlineData("hers")]
    [InlineData("old")]
    public async Task Logins_FromManyAddressesAtOnce_TakeOneHash(string password)
    {
        Task<Problem?>[] logins = [.. Enumerable.Range(1, 20).Select(address => CheckAsync(Ada, password, address))];
        _hasher.Gate.Set();

        Assert.All(await Task.WhenAll(logins), refused => Assert.Equal(password == "hers", refused is null));
        Assert.Equal(1, _hasher.Hashes);
    }

    [Theory]
    [InlineData(1)]
    [InlineData(2)]
    public async Task Login_Cancelled_LeavesTheQueue(int address)
    {
        using CancellationTokenSource gone = new();
        Task<Problem?> first = CheckAsync(Ada, "hers", address: 1);
        Task<Problem?> waiting = _passwords.CheckAsync("ada", Ada, "other", AddressOf(address), gone.Token).AsTask();

        await gone.CancelAsync();

        Assert.Equal(ProblemType.Overloaded, (await waiting)?.Type);
        _hasher.Gate.Set();
        Assert.Null(await first);
        Assert.Equal(1, _hasher.Hashes);
    }

    [Fact]
    public async Task WrongPassword_Repeated_IsOneGuessAndIsLogged()
    {
        _hasher.Gate.Set();
        for (int i = 0; i < 120; i++)
        {
            Assert.Equal(ProblemType.Unauthenticated, (await CheckAsync(Ada, "next", address: 7))?.Type);
        }

        Assert.Null(await CheckAsync(Ada, "hers", address: 7));
        Assert.Null(await CheckAsync(Ada with { Secret = "next" }, "next", address: 7));
        Assert.StartsWith("Refused a login as ada from 10.0.0.7", Assert.Single(_log.Lines));
    }

    [Fact]
    public async Task UnknownUser_AnyPassword_CostsAHashAndGetsTheErrorOfAWrongPassword()
    {
        _hasher.Gate.Set();

        Problem? unknown = await _passwords.CheckAsync(
            "nobody",
            account: null,
            "guess",
            AddressOf(1),
            CancellationToken.None
        );

        Assert.Equal(1, _hasher.Hashes);
        Assert.NotNull(unknown);
        Assert.Equal(await CheckAsync(Ada, "guess", address: 1), unknown);
    }

    private static IPAddress AddressOf(int number) => new([10, 0, 0, (byte)number]);

    private Task<Problem?> CheckAsync(AuthAccount account, string password, int address) =>
        _passwords.CheckAsync(account.Name, account, password, AddressOf(address), CancellationToken.None).AsTask();

    /// <summary>A password is its own hash. Checking one waits for the gate.</summary>
    private sealed class GatedHasher : IPasswordHasher<string>
    {
        public ManualResetEventSlim Gate { get; } = new();

        public int Hashes { get; private set; }

        public string HashPassword(string user, string password) => password;

        public PasswordVerificationResult VerifyHashedPassword(
            string user,
            string hashedPassword,
            string providedPassword
        )
        {
            Hashes++;
            Assert.True(Gate.Wait(Eventually.Deadline));
            return hashedPassword == providedPassword
                ? PasswordVerificationResult.Success
                : PasswordVerificationResult.Failed;
        }
    }
}
