using RaftStore.Kvctl.Terminal;

namespace RaftStore.Kvctl.Tests.Terminal;

public sealed class TextFormatTests
{
    [Theory]
    [InlineData(0, "0 keys")]
    [InlineData(1, "1 key")]
    [InlineData(2, "2 keys")]
    public void Count_One_IsSingular(long count, string text) => Assert.Equal(text, TextFormat.Count(count, "key"));
}
