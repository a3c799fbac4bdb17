using System.Reflection;
using ProtoBuf;
using RaftStore.Etcd;

namespace RaftStore.Server.Tests.Etcd;

/// <summary>
/// If a field occurs twice, the last value counts (protobuf's encoding guide, and etcd 3.5.30). By default,
/// protobuf-net 3.4.40 joins the values of a bytes field instead.
/// </summary>
public sealed class EtcdModelTests
{
    [Fact]
    public void Put_KeyGivenTwice_UsesTheLastKey()
    {
        using MemoryStream merged = new();
        EtcdModel.Instance.Serialize(merged, new PutRequest { Key = EtcdCaller.Bytes("x") });
        EtcdModel.Instance.Serialize(merged, new PutRequest { Key = EtcdCaller.Bytes("y") });
        merged.Position = 0;

        Assert.Equal("y", EtcdCaller.Text(EtcdModel.Instance.Deserialize<PutRequest>(merged).Key));
    }

    [Fact]
    public void BytesFields_OfEveryMessage_AreOverwritten()
    {
        PropertyInfo[] fields =
        [
            .. typeof(PutRequest)
                .Assembly.GetTypes()
                .SelectMany(type => type.GetProperties())
                .Where(property =>
                    property.PropertyType == typeof(ReadOnlyMemory<byte>)
                    && property.IsDefined(typeof(ProtoMemberAttribute))
                ),
        ];

        Assert.NotEmpty(fields);
        Assert.All(fields, field =>
            Assert.True(
                field.GetCustomAttribute<ProtoMemberAttribute>()!.OverwriteList,
                $"{field.DeclaringType}.{field.Name}"
            )
        );
    }
}
