using RaftStore.Client;
using RaftStore.Kvctl.Sessions;
using RaftStore.Kvctl.Terminal;

namespace RaftStore.Kvctl.Keys;

/// <summary><c>kvctl incr KEY</c>: adds to a counter in one write.</summary>
internal static class IncrCommand
{
    public static Command Create()
    {
        var key = new TextArgument("KEY", "The key. Its value is a decimal number, and a missing key counts as 0.");
        var amount = new Option<long?>("--by")
        {
            Description = "What to add; may be negative. Default: 1.",
            HelpName = "N",
        };
        DurationOption ttl = SharedOptions.Ttl(
            "TIME",
            "If this creates the key, delete it after this time, such as 1m."
        );
        var command = new Command(
            "incr",
            "Adds to a counter, and prints the sum. No increment is lost or applied twice."
        )
        {
            key,
            amount,
            ttl,
        };
        command.Add(SharedOptions.Message());
        command.SetAction(isWrite: true, async (session, cancellationToken) =>
        {
            long sum = await session.Client.IncrementAsync(
                Session.KeyBytes("key", key.GetValue(session)),
                session.Parsed.GetValue(amount) ?? 1,
                new IncrementOptions { InitialTtl = ttl.GetValue(session) },
                cancellationToken
            );
            session.Print(new IncrOutput(sum), KeysJson.Default.IncrOutput, $"{sum}\n");
            return ExitCode.Ok;
        });
        return command;
    }
}
