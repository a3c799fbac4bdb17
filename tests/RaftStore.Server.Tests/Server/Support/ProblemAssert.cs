using System.Text.Json.Nodes;
using RaftStore.Server.Responses;
using RaftStore.Services.Errors;

namespace RaftStore.Server.Tests.Support;

/// <summary>Checks error responses.</summary>
internal static class ProblemAssert
{
    /// <summary>Every problem type.</summary>
    public static readonly IReadOnlyList<ProblemType> Types =
    [
        .. typeof(ProblemType).GetFields().Select(field => field.GetValue(null)).OfType<ProblemType>(),
    ];

    /// <summary>Checks that the response is exactly that problem, with the right outcome.</summary>
    /// <returns>Its <c>detail</c>.</returns>
    public static async Task<string> IsAsync(ProblemType type, HttpResponseMessage response)
    {
        string text = await response.Content.ReadAsStringAsync();
        Assert.True(
            (int)response.StatusCode == type.Status,
            $"Expected {type.Status} {type.Name}, got {(int)response.StatusCode}: {text}"
        );
        Assert.Equal("application/problem+json", response.Content.Headers.ContentType?.ToString());
        return Check(
            type,
            JsonNode.Parse(text)!.AsObject(),
            ProblemWriter.IsWrite(response.RequestMessage!.Method.Method)
        );
    }

    /// <summary>The same for a response from a raw socket.</summary>
    public static string Is(ProblemType type, RawResponse response, bool isWrite)
    {
        Assert.True(
            response.Status == type.Status,
            $"Expected {type.Status} {type.Name}, got {response.Status}: {response.Text}"
        );
        Assert.Equal("application/problem+json", response.Headers["Content-Type"]);
        return Check(type, response.Json, isWrite);
    }

    private static string Check(ProblemType type, JsonObject problem, bool isWrite)
    {
        Assert.Equal("urn:raftstore:error:" + type.Name, (string?)problem["type"]);
        Assert.Equal(type.Title, (string?)problem["title"]);
        Assert.Equal(type.Status, (int)problem["status"]!);
        bool isUnknown = type.Status is 500 or 504 || type == ProblemType.SessionExpired;
        Assert.Equal(
            !isWrite ? null
                : isUnknown ? "unknown"
                : "not-applied",
            (string?)problem["outcome"]
        );
        string detail = (string)problem["detail"]!;
        Assert.NotEmpty(detail);
        return detail;
    }
}
