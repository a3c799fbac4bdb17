using RaftStore.Kvctl.Terminal;

namespace RaftStore.Kvctl.Tests.Terminal;

public sealed class ShellSyntaxTests
{
    // PowerShell 7.6 also ends a quoted word at a typographic quote (about_Quoting_Rules).
    [Theory]
    [InlineData("it's $5", "'it''s $5'")]
    [InlineData("it\u2019s", "'it\u2019\u2019s'")]
    [InlineData("\u2018\u201A\u201B", "'\u2018\u2018\u201A\u201A\u201B\u201B'")]
    public void QuoteForPowerShell_AnySingleQuote_IsDoubled(string key, string expected) =>
        Assert.Equal(expected, ShellSyntax.QuoteForPowerShell(key));
}
