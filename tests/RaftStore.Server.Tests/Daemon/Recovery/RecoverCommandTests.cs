using RaftStore.Cluster.Settings;
using RaftStore.Daemon.Recovery;

namespace RaftStore.Daemon.Tests.Recovery;

public sealed class RecoverCommandTests
{
    [Theory]
    [InlineData("mydir", "recover: 'mydir' does not follow a flag: to name the data directory, use --data mydir.")]
    [InlineData("--force", "recover: there is no '--force'. See raftstore recover --help.")]
    [InlineData("--data", "recover: --data needs a value: DIR.")]
    [InlineData("--data a --data b", "recover: --data is given twice. Leave one out.")]
    [InlineData("--data a --before-entry x", "recover: --before-entry must be a whole number, 0 or more.")]
    [InlineData("--data a --bump-revision x", "recover: --bump-revision must be a whole number, 0 or more.")]
    [InlineData("--data a --bump-revision -1", "recover: --bump-revision must be a whole number, 0 or more.")]
    public void Run_WrongArguments_SaysWhatToChange(string arguments, string said)
    {
        SettingsException e = Assert.Throws<SettingsException>(() =>
            RecoverCommand.Run(arguments.Split(' '), TextWriter.Null)
        );

        Assert.StartsWith(said, e.Message);
    }
}
