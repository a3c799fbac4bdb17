using System.Text;
using System.Text.Json;
using RaftStore.Contracts;

namespace RaftStore.Kvctl.Tests.History;

/// <summary>Responses of the history API.</summary>
internal static class Bodies
{
    public static byte[] Bytes(string text) => Encoding.UTF8.GetBytes(text);

    public static Reply Of(object body) =>
        Reply.Json(200, JsonSerializer.Serialize(body, body.GetType(), ApiJson.Default));

    public static KvItem Item(string key, string value, long lease = 0) =>
        new()
        {
            Key = Bytes(key),
            Value = Bytes(value),
            CreateRevision = 2,
            ModRevision = 2,
            Version = 1,
            Lease = lease,
        };

    public static string PathOf(ScriptedRequest request) => request.Target.Split('?')[0];
}
