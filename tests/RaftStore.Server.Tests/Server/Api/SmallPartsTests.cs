using System.Buffers;
using System.IO.Pipelines;
using System.Text;
using System.Text.Json;
using Microsoft.AspNetCore.Http;
using RaftStore.Server.Api.Http;
using RaftStore.Server.Requests;
using RaftStore.Services.Errors;

namespace RaftStore.Server.Tests.Api;

public sealed class SmallPartsTests
{
    [Theory]
    [InlineData("application/json", true)]
    [InlineData("text/html , Application/JSON ; q=0.1", true)]
    [InlineData("application/json;q=1.0", true)]
    [InlineData("application/json;charset=utf-8", true)]
    [InlineData("application/json;q=0", false)]
    [InlineData("application/json; q=0.000", false)]
    [InlineData("application/jsonx", false)]
    [InlineData("*/*", false)]
    [InlineData("", false)]
    public void Accept_NamesTheType(string accept, bool expected) =>
        Assert.Equal(expected, MediaTypes.Accepts(accept, MediaTypes.Json));

    [Fact]
    public async Task LongString_AnyLength_IsCorrectJson()
    {
        string text = string.Concat(
            Enumerable
                .Range(0, 60_000)
                .Select(number =>
                    (number % 5) switch
                    {
                        0 => "€",
                        1 => "🙂",
                        2 => "\"",
                        3 => "\u0007",
                        _ => "z",
                    }
                )
        );
        byte[] utf8 = Encoding.UTF8.GetBytes(text);
        foreach (int cut in new[] { 0, 1, 2, 3, 1023, 1024, 1025, 49_151, 49_152, 49_153, 100_000 })
        {
            int length = cut;
            while (length > 0 && (utf8[length] & 0xC0) == 0x80)
            {
                length--;
            }

            Assert.Equal(
                Encoding.UTF8.GetString(utf8, 0, length),
                JsonSerializer.Deserialize<string>(await WriteAsync(utf8.AsMemory(0, length), asUtf8: true))
            );
            Assert.Equal(
                utf8.AsSpan(0, cut).ToArray(),
                Convert.FromBase64String(
                    JsonSerializer.Deserialize<string>(await WriteAsync(utf8.AsMemory(0, cut), asUtf8: false))!
                )
            );
        }
    }

    [Fact]
    public void Strings_AnyLength_FitTheServersBuffers()
    {
        // A buffer of 4,096 bytes also holds the framing of a chunk. For more, the server would take another one of
        // twice the size.
        const int MaxCapacity = 4096 - 12;
        AskedWriter writer = new();

        writer.WriteShortString(new byte[100_000], utf8: false);
        writer.WriteShortString(new byte[100_000], utf8: true);

        Assert.InRange(writer.MaxAsked, 1, MaxCapacity);
    }

    [Fact]
    public void EntityTag_OnRead_MatchesByRevision()
    {
        IHeaderDictionary headers = new HeaderDictionary { ["If-Match"] = " \"7\" ", ["If-None-Match"] = "*" };

        Assert.Null(EntityTags.TryParse("If-Match", headers.IfMatch, out EntityTag seven));
        Assert.Null(EntityTags.TryParse("If-None-Match", headers.IfNoneMatch, out EntityTag any));
        Assert.Equal((true, false, true, false), (seven.Matches(7), seven.Matches(0), any.Matches(7), any.Matches(0)));
        Assert.Equal(
            ProblemType.InvalidCondition,
            EntityTags.TryParse("If-Match", new[] { "\"1\"", "\"2\"" }, out _)?.Type
        );
    }

    private static async Task<byte[]> WriteAsync(ReadOnlyMemory<byte> bytes, bool asUtf8)
    {
        MemoryStream stream = new();
        PipeWriter writer = PipeWriter.Create(stream, new StreamPipeWriterOptions(leaveOpen: true));
        Assert.True(await writer.WriteLongStringAsync(bytes, asUtf8));
        await writer.CompleteAsync();
        return stream.ToArray();
    }

    /// <summary>Returns exactly as much memory as was asked for, and records the maximum.</summary>
    private sealed class AskedWriter : IBufferWriter<byte>
    {
        public int MaxAsked { get; private set; }

        public void Advance(int count)
        {
            // Nobody reads it.
        }

        public Memory<byte> GetMemory(int sizeHint = 0)
        {
            MaxAsked = Math.Max(MaxAsked, sizeHint);
            return new byte[Math.Max(sizeHint, 1)];
        }

        public Span<byte> GetSpan(int sizeHint = 0) => GetMemory(sizeHint).Span;
    }
}
