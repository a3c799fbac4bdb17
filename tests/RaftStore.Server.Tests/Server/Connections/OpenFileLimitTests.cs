using RaftStore.Server.Connections;

namespace RaftStore.Server.Tests.Connections;

public sealed class OpenFileLimitTests
{
    [Theory]
    [InlineData(16_384, 4096, 3804)]
    [InlineData(100, 4096, 100)]
    [InlineData(100, 64, 1)]
    public void MaxConnections_HardLimit_LeavesFilesForTheRest(int wanted, int hard, int expected) =>
        Assert.Equal(
            expected,
            OpenFileLimit.MaxConnections(
                wanted,
                open: 100,
                [
                    "Max processes   1 2 processes",
                    $"Max open files            1024                 {hard}                 files     ",
                ]
            )
        );

    [Fact]
    public void MaxConnections_NoLimit_IsTheSetting()
    {
        Assert.Equal(5000, OpenFileLimit.MaxConnections(5000, 100, []));
        Assert.Equal(
            5000,
            OpenFileLimit.MaxConnections(
                5000,
                100,
                ["Max open files            1024                 unlimited            files     "]
            )
        );
    }
}
