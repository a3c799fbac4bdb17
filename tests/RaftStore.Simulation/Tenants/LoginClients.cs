using RaftStore.Services.Errors;
using RaftStore.Simulation.Time;
using RaftStore.Simulation.Tracing;

namespace RaftStore.Simulation.Tenants;

/// <summary>
/// A fleet of well-behaved clients that share one user. Each logs in and reads a key. Several share an address, and one
/// of them still has an old password.
/// </summary>
internal sealed class LoginClients(ClientContext context)
{
    public const string User = "fleet";

    private const int Addresses = 20;
    private const int FirstAddress = 100;
    private const int DurationMs = 8_000;

    private readonly RandomStream _random = context.RandomFor("login clients");
    private readonly List<ServiceClient> _loggedIn = [];

    public void Start()
    {
        context.Start(RepeatOldPasswordAsync);
        for (int address = FirstAddress; address < FirstAddress + Addresses; address++)
        {
            int own = address;
            context.Start(() => LogInAsync(own));
        }
    }

    private async Task LogInAsync(int address)
    {
        int logins = context.Profile.Logins / Addresses;
        for (int i = 0; i < logins && !context.IsEnding; i++)
        {
            (ServiceClient client, long sentMs) = (new ServiceClient(context, User, address, seed: i), context.NowMs);
            if (context.Expect("a login", await client.LogInAsync(ServiceClient.PasswordOf(User)), sentMs))
            {
                _loggedIn.Add(client);
                await context.DelayAsync(_random.Between(0, 2 * DurationMs / logins));
                await ReadAsync(client);
                await ReadAsync(_loggedIn[_random.Below(_loggedIn.Count)]);
            }
        }

        context.World.Coverage.Hit("over a thousand logins of one user", _loggedIn.Count > 1000 ? 1 : 0);
    }

    private async Task ReadAsync(ServiceClient client)
    {
        long sentMs = context.NowMs;
        context.Expect("a get after a login", (await client.GetAsync("key0")).Problem, sentMs);
    }

    private async Task RepeatOldPasswordAsync()
    {
        for (
            ServiceClient client = new(context, User, FirstAddress, seed: -1);
            !context.IsEnding;
            await context.DelayAsync(100)
        )
        {
            Problem? problem = await client.LogInAsync("an old password");
            SimAssert.That(problem is not null, "a wrong password is accepted");
        }
    }
}
