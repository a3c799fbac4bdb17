using System.Text;
using System.Text.Json;
using Microsoft.AspNetCore.Http;
using RaftStore.Cluster.Transport;
using RaftStore.Kv;
using RaftStore.Node;
using RaftStore.Node.Codec;
using RaftStore.Node.Handshakes;
using RaftStore.Node.Messages;
using RaftStore.Raft;
using RaftStore.Raft.Membership;
using RaftStore.Server.Api.Http;
using RaftStore.Server.Api.Http.Auth;
using RaftStore.Server.Api.Http.Transactions;
using RaftStore.Server.Requests;
using RaftStore.Services.Errors;
using RaftStore.Services.Members;

namespace RaftStore.Server.Tests.Fuzzing;

/// <summary>
/// Random input from unauthenticated clients: requests, bodies, cursors, DNS answers, bytes on the peer port.
/// </summary>
public sealed class RequestFuzzTests
{
    [Fact]
    [Trait("Category", "Fuzz")]
    public void Bodies_AnyBytes_AreReadOrRefused() => FuzzBodies(inputs: 5_000);

    [Fact]
    [Trait("Category", "Extended")]
    public void Bodies_ManyMoreInputs_AreReadOrRefused() => FuzzBodies(Fuzzer.OrdinaryInputs);

    [Fact]
    [Trait("Category", "Fuzz")]
    public void Targets_AnyBytes_AreParsedOrRefused()
    {
        byte[][] samples =
        [
            "/v1/kv/some%2Fkey?if_revision=3&prev=true"u8.ToArray(),
            "/v1/kv?prefix=a&limit=10&keys_only=true&reverse=true&revision=7&consistency=stale&max_staleness=5s"u8.ToArray(),
            "/v1/kv?key64=AAEC&min_revision=9"u8.ToArray(),
            "http://host/v1/kv?start64=AA&end64=_w&cursor=abc&count_only=true"u8.ToArray(),
        ];
        HeaderDictionary headers = new();
        Fuzzer
            .Of(
                42,
                samples,
                bytes =>
                {
                    RequestTarget target = RequestTarget.Parse(Encoding.Latin1.GetString(bytes));
                    bool hasDots = RequestTarget.HasDotSegment(target.Path);
                    if (!target.HasKey && target.Path is not "/v1/kv")
                    {
                        return $"elsewhere {hasDots}";
                    }

                    Problem? problem = KvRequest.Parse(target, out _);
                    string given = string.Join(
                        ',',
                        KeyQuery
                            .List.Rows.Union(KeyQuery.Put.Rows)
                            .Where(row => row.IsIn(target))
                            .Select(row => row.Name)
                    );
                    return $"{problem?.Detail ?? $"parsed {hasDots}"} | {target.HasKey} {given}";
                },
                maxAllocatedBytes: 256 << 10
            )
            .Run(minPaths: 10);
    }

    [Fact]
    [Trait("Category", "Fuzz")]
    public void Cursors_AnyText_AreReadOrRefused()
    {
        ulong digest = ListCursor.Digest(KvRange.From(default), reverse: false, keysOnly: false);
        byte[] sample = Encoding.ASCII.GetBytes(new ListCursor(7, digest, "last"u8.ToArray()).Encode());
        Fuzzer
            .Of(43, [sample], bytes =>
                ListCursor.TryDecode(Encoding.Latin1.GetString(bytes), digest, out _)?.Detail ?? "read"
            )
            .Run(minPaths: 2);
    }

    [Fact]
    [Trait("Category", "Fuzz")]
    public void Handshakes_AnyBytes_AreJudgedOrRefused()
    {
        PeerIdentity self = new(new ClusterId(5), N1, "n1", "http://c1", "h1:1");
        Configuration members = new([new Member(N1, "n1", "h1:1", ""), new Member(N2, "n2", "h2:2", "")]);
        PeerIdentity other = new(new ClusterId(5), N2, "n2", "http://c2", "h2:2");
        byte[][] samples =
        [
            ProtobufMessages.Encode(HandshakeRules.CreateRequest(other, members.Find(N1)!, PeerChannel.Bulk)),
            ProtobufMessages.Encode(HandshakeRules.CreateBootstrapRequest(other, "n1")),
            ProtobufMessages.Encode(HandshakeRules.CreateProbe(other)),
        ];
        Fuzzer
            .Of(46, samples, bytes =>
                ProtobufMessages.TryParse<HandshakeRequest>(bytes) is { } hello
                    ? $"{HandshakeRules.Respond(hello, self, members).Refusal} {HandshakeRules.Respond(hello, self, null, canBootstrap: false).Refusal}"
                    : "refused"
            )
            .Run(minPaths: 6);
    }

    [Fact]
    [Trait("Category", "Fuzz")]
    public void PeerPort_AnyBytes_AreFramesOrRefused()
    {
        byte[] frame = new byte[40];
        frame[0] = 40;
        frame[4] = 32;
        Fuzzer
            .Of(
                45,
                [frame, [0, 0, 0, 0, .. frame, .. frame]],
                bytes =>
                {
                    int frames = 0;
                    FrameSplitter cutter = new(_ =>
                    {
                        frames++;
                        return null;
                    });
                    for (int offset = 0; offset < bytes.Length; )
                    {
                        Span<byte> buffer = cutter.GetBuffer();
                        int count = Math.Min(buffer.Length, bytes.Length - offset);
                        bytes.AsSpan(offset, count).CopyTo(buffer);
                        offset += count;
                        if (cutter.Advance(count) is { } error)
                        {
                            return error;
                        }
                    }

                    return frames == 0 ? "no frame" : "frames";
                },
                maxAllocatedBytes: 65L << 20,
                inputs: 5_000
            )
            .Run(minPaths: 2);
    }

    private static void FuzzBodies(int inputs)
    {
        byte[][] samples =
        [
            """{"name":"n4","peer":"127.0.0.1:7504","client":"http://127.0.0.1:7404","promote":false,"instance":"00112233445566aa"}"""u8.ToArray(),
            """{"to":"n2"}"""u8.ToArray(),
            """{"historyAge":"90s","keyBytesMax":8,"quotaBytes":1073741824}"""u8.ToArray(),
            """{"to":["n2"],"from":["n3","n2"],"drop":true,"delayMs":5,"stallLogMs":7,"tickFactor":1.5}"""u8.ToArray(),
            """{"permissions":[{"prefix64":"AA","access":"read"},{"start":"a","end":"b","access":"write"}],"admin":["auth"]}"""u8.ToArray(),
            """{"compare":[{"key":"YQ==","target":"value","op":"=","value":"YQ=="}],"success":[{"txn":{"failure":[{"get":{"end":"YQ=="}}]}}]}"""u8.ToArray(),
        ];
        Fuzzer
            .Of(
                41,
                samples,
                bytes =>
                    string.Join(
                        " | ",
                        (
                            JsonBody.Parse(bytes, out Contracts.AddMemberRequest member)
                            ?? MembersJson.Validate(member, out _)
                        )?.Detail
                            ?? "a member",
                        (
                            JsonBody.Parse(bytes, out Dictionary<string, JsonElement> settings)
                            ?? SettingsJson.Validate(settings, [])
                        )?.Detail
                            ?? "settings",
                        (
                            JsonBody.Parse(bytes, out Contracts.FaultsRequest faults)
                            ?? FaultsJson.Validate(faults, out _)
                        )?.Detail
                            ?? "faults",
                        (
                            JsonBody.Parse(bytes, out Contracts.PutRoleRequest role)
                            ?? AuthJson.Validate(role, "r", out _)
                        )?.Detail
                            ?? "a role",
                        (
                            JsonBody.Parse(bytes, out Contracts.TransactionRequest txn, TransactionParser.Limits)
                            ?? TransactionParser.Parse(txn, out _)
                        )?.Detail
                            ?? "a transaction"
                    ),
                inputs: inputs,
                maxAllocatedBytes: 256 << 10,
                test: nameof(Bodies_AnyBytes_AreReadOrRefused)
            )
            .Run(minPaths: 20);
    }
}
