using RaftStore.Node.Threads;

namespace RaftStore.Node.Tests.Threads;

public sealed class ActiveClientCounterTests
{
    [Fact]
    public void Take_CountsEachConnectionOnceInAPeriod()
    {
        ActiveClientCounter clients = new();
        int[] connections = new int[3];
        for (int i = 0; i < 10; i++)
        {
            clients.Note(ref connections[0]);
            clients.Note(ref connections[1]);
        }

        Assert.Equal(2, clients.Take());
        Assert.Equal(0, clients.Take());
        clients.Note(ref connections[1]);
        clients.Note(ref connections[2]);
        Assert.Equal(2, clients.Take());
    }

    [Theory]
    [InlineData(1, 2)]
    [InlineData(20, 20)]
    public void Take_TwoConnectionsAndABurstThatHasEnded_CountsTheHigherOnce(int burst, int expected)
    {
        ActiveClientCounter clients = new();
        int[] connections = new int[2];
        clients.Note(ref connections[0]);
        clients.Note(ref connections[1]);

        clients.NoteWaiting(burst);
        clients.NoteWaiting(0);

        Assert.Equal(expected, clients.Take());
        Assert.Equal(0, clients.Take());
    }
}
