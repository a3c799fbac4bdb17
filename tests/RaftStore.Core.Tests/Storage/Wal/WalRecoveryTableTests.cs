using RaftStore.Storage.Wal;

namespace RaftStore.Storage.Tests.Wal;

public sealed class WalRecoveryTableTests
{
    [Fact]
    public void Rules_AllFindings_HaveOneRowEachInOrder() =>
        Assert.Equal(Enum.GetValues<RecordScanResult>(), WalRecoveryTable.Rules.Select(rule => rule.Found));

    [Fact]
    public void Rules_BelowDurableEnd_AcceptOrRefuse() =>
        Assert.All(WalRecoveryTable.Rules, rule =>
            Assert.True(
                rule.Found == RecordScanResult.Record
                    ? rule.BelowDurableEnd == RecoveryVerdict.Accept
                    : rule.BelowDurableEnd is RecoveryVerdict.Corrupt or RecoveryVerdict.Unsupported
            )
        );

    // A crash cannot leave a wrong tag under a right checksum.
    [Fact]
    public void Rules_AtOrAfterDurableEnd_NeverReportCrashAsCorruption() =>
        Assert.Equal(
            RecordScanResult.NotAuthentic,
            Assert.Single(WalRecoveryTable.Rules, rule => rule.FromDurableEndOn == RecoveryVerdict.Corrupt).Found
        );
}
