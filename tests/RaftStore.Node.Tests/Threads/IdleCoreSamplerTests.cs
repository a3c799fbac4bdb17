using RaftStore.Node.Threads;

namespace RaftStore.Node.Tests.Threads;

public sealed class IdleCoreSamplerTests
{
    // Defect: if /proc/stat was hidden (systemd's ProcSubset=pid), a node died at its start.
    [Theory]
    [InlineData("/proc/no-such-file")]
    [InlineData("/dev/null")]
    [InlineData("/proc/self/limits")]
    public void IdleSeconds_FileCannotBeUsed_NoCoreIsIdle(string path) => Assert.Equal(0, IdleCoreSampler.IdleSeconds(path));

    [Fact]
    public void IdleSeconds_ThisMachine_IsPositive()
        => Assert.Equal(File.Exists("/proc/stat"), IdleCoreSampler.IdleSeconds() > 0);
}
