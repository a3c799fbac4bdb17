using System.Net.Sockets;

namespace RaftStore.Client.Tests;

public sealed class FailedAttemptsTests
{
    // Defect: "127.0.0.1 refused the connection" did not show that the port was missing, so that port 80 was tried.
    [Fact]
    public void OutOfTime_EndpointWithoutPort_NamesThePortThatWasTried()
    {
        FailedAttempts log = new();
        log.Add(new Uri("http://127.0.0.1"),
            new AttemptResult(new SocketException((int)SocketError.ConnectionRefused), mayHaveBeenSent: false, timedOut: false));

        Assert.Equal("127.0.0.1:80 refused the connection", log.GiveUp().Message);
    }
}
