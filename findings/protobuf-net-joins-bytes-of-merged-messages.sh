#!/usr/bin/env bash
# protobuf-net 3.4.40: two concatenated messages are merged, and protobuf's
# encoding guide lets the last value of a singular field win. protobuf-net does
# that for a string, but joins both values of a bytes field, unless the field sets
# OverwriteList. etcd's keys are bytes fields, so a .NET program and etcd can read
# different keys from one message.
#
# Seen: "string y, bytes xy, bytes with OverwriteList y".
# Needs dotnet 10.
set -euo pipefail
work=$(mktemp -d)
trap 'rm -rf "$work"' EXIT
cd "$work"
cat >app.cs <<'END'
#:package protobuf-net@3.4.40
#:property PublishAot=false
using ProtoBuf;
using static System.Text.Encoding;

var both = new MemoryStream();
foreach (string text in new[] { "x", "y" })
{
    Serializer.Serialize(both, new Message { Text = text, Bytes = UTF8.GetBytes(text), Overwritten = UTF8.GetBytes(text) });
}

both.Position = 0;
Message merged = Serializer.Deserialize<Message>(both);
Console.WriteLine($"string {merged.Text}, bytes {UTF8.GetString(merged.Bytes!)}, bytes with OverwriteList {UTF8.GetString(merged.Overwritten!)}");

[ProtoContract]
public sealed class Message
{
    [ProtoMember(1)] public string? Text { get; set; }
    [ProtoMember(2)] public byte[]? Bytes { get; set; }
    [ProtoMember(3, OverwriteList = true)] public byte[]? Overwritten { get; set; }
}
END
seen=$(dotnet run app.cs)
echo "$seen"
[[ $seen == *'string y, bytes xy, bytes with OverwriteList y' ]]
