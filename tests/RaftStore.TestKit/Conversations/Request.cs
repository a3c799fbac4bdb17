using System.Text;
using System.Text.RegularExpressions;

namespace RaftStore.TestKit.Conversations;

/// <summary>The request of a plan, ready for either version of HTTP.</summary>
internal sealed class Request
{
    /// <param name="token">Null for an anonymous request.</param>
    public Request(Plan plan, string? token)
    {
        Plan = plan;
        Target = Fill(plan.Endpoint.Target);
        Body = EncodeBody();
        if (token is not null)
        {
            Headers.Add(("authorization", $"Bearer {token}"));
        }

        if (Body.Length > 0)
        {
            Headers.Add(("content-type", plan.Endpoint.IsGrpc ? "application/grpc" : "application/json"));
        }

        if (plan.AnnouncesLength)
        {
            Headers.Add(("content-length", $"{Body.Length}"));
        }

        if (plan.HasDeadline)
        {
            Headers.Add(("grpc-timeout", $"{plan.TimeoutMs}m"));
        }
    }

    public Plan Plan { get; }

    public string Target { get; }

    public List<(string Name, string Value)> Headers { get; } = [];

    public byte[] Body { get; }

    /// <summary>A protobuf field that no message has, and that the server therefore skips.</summary>
    private static byte[] UnknownField(int bytes)
    {
        const int LengthDelimitedField1000 = (1000 << 3) | 2;
        using MemoryStream field = new();
        using BinaryWriter writer = new(field);
        writer.Write7BitEncodedInt(LengthDelimitedField1000);
        writer.Write7BitEncodedInt(bytes);
        writer.Write(new byte[bytes]);
        return field.ToArray();
    }

    private byte[] EncodeBody()
    {
        Endpoint endpoint = Plan.Endpoint;
        if (endpoint.Body == "")
        {
            return [];
        }

        string text = Fill(endpoint.Body).Replace("$value", new string('A', Plan.PayloadBytes));
        int paddingBytes = Math.Max(0, Plan.PayloadBytes - text.Length);
        if (endpoint.ToProtobuf is null)
        {
            return Encoding.ASCII.GetBytes(new string(' ', paddingBytes) + text);
        }

        byte[] message = [.. endpoint.ToProtobuf(text), .. UnknownField(paddingBytes)];
        byte[] framed = [0, .. Http2Frame.BigEndian(message.Length), .. message];
        return endpoint.IsDuplex ? [.. framed, .. framed] : framed;
    }

    private string Fill(string template)
    {
        string text = template.Replace("$n", $"{Plan.Key}").Replace("$timeout", $"{Plan.TimeoutMs}ms");
        return Regex.Replace(text, "<(.*?)>", match =>
            Convert.ToBase64String(Encoding.ASCII.GetBytes(match.Groups[1].Value))
        );
    }
}
