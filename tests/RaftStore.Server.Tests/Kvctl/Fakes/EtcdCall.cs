using System.Text;
using ProtoBuf;

namespace RaftStore.Kvctl.Tests.Fakes;

/// <summary>A <c>PutRequest</c> or <c>RangeRequest</c> of etcd.</summary>
internal sealed record EtcdCall(string Key, byte[]? Value, bool IsSerializable)
{
    /// <summary>Reads a message; a field that neither of the two has is an error.</summary>
    public static EtcdCall Parse(ReadOnlyMemory<byte> message)
    {
        var call = new EtcdCall("", Value: null, IsSerializable: false);
        using var reader = ProtoReader.State.Create(message, model: null);
        for (int field = reader.ReadFieldHeader(); field > 0; field = reader.ReadFieldHeader())
        {
            call = field switch
            {
                1 => call with { Key = Encoding.ASCII.GetString(reader.AppendBytes([])) },
                2 => call with { Value = reader.AppendBytes([]) },
                7 => call with { IsSerializable = reader.ReadBoolean() },
                _ => throw new InvalidDataException($"field {field}"),
            };
        }

        return call;
    }
}
