using System.Text.Json;
using System.Text.Json.Nodes;

namespace RaftStore.TestKit;

/// <summary>
/// Sends text, and reads the parts of a response that tests check. A part that is missing fails the test.
/// </summary>
public static class HttpExtensions
{
    public static Task<HttpResponseMessage> PutAsync(this HttpClient client, string target, string text) =>
        client.PutAsync(target, new StringContent(text));

    public static Task<HttpResponseMessage> PutAsync(this HttpClient client, Uri? target, string text) =>
        client.PutAsync(target, new StringContent(text));

    public static Task<HttpResponseMessage> PostAsync(this HttpClient client, string target, string text) =>
        client.PostAsync(target, new StringContent(text));

    /// <summary>The only value of a header.</summary>
    public static string Header(this HttpResponseMessage response, string name) =>
        response.Headers.GetValues(name).Single();

    /// <summary>Fails with the response's body unless its status is 2xx.</summary>
    public static async Task AssertSuccessAsync(this HttpResponseMessage response) =>
        Assert.True(response.IsSuccessStatusCode, await response.Content.ReadAsStringAsync());

    public static async Task<JsonObject> JsonAsync(this HttpResponseMessage response) =>
        JsonNode.Parse(await response.Content.ReadAsStringAsync())!.AsObject();

    public static async Task<JsonObject> JsonAsync(this Task<HttpResponseMessage> request)
    {
        using HttpResponseMessage response = await request;
        return await response.JsonAsync();
    }

    public static string? Text(this JsonElement json, string property) => json.GetProperty(property).GetString();

    public static long Number(this JsonElement json, string property) => json.GetProperty(property).GetInt64();

    public static IEnumerable<JsonElement> Items(this JsonElement json, string property) =>
        json.GetProperty(property).EnumerateArray();
}
