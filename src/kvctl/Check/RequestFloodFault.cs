using System.Collections.Concurrent;
using System.Diagnostics;
using System.Net;
using RaftStore.Client;
using RaftStore.Verification.Coordination;

namespace RaftStore.Kvctl.Check;

/// <summary>
/// Implements the <c>flood</c> fault, in which a greedy client overloads nodes with large transactions and list
/// requests. Each transaction creates a key of its own, so the check can tell afterwards whether a refused write was
/// applied.
/// </summary>
internal sealed class RequestFloodFault(CheckRunOptions options, Stopwatch clock)
{
    /// <summary>
    /// The client's timeout exceeds a node's default timeout, so that the client receives the node's refusal.
    /// </summary>
    private static readonly TimeSpan RequestTimeout = TimeSpan.FromSeconds(15);

    private static readonly TimeSpan RetryDelay = TimeSpan.FromMilliseconds(100);

    /// <summary>
    /// Each transaction is padded with a failure branch that puts a 1 MiB value. The failure branch never runs, so the
    /// padding fills the log but not the store. These bytes are the shared tail of each transaction's JSON.
    /// </summary>
    private readonly Lazy<byte[]> _ballast = new(() =>
        Encoding.ASCII.GetBytes(
            $$$""","failure":[{"put":{"key":"{{{Base64(options.Prefix + "never")}}}","value":"{{{Convert.ToBase64String(new byte[1 << 20])}}}"}}]}"""
        )
    );

    private readonly string _prefix = $"{options.Prefix}{CoordinationCheck.Folder}flood/";

    /// <summary>Maps a write's key to true if the write was acknowledged, or to false if it was refused.</summary>
    private readonly ConcurrentDictionary<string, bool> _outcomes = [];

    private long _sent;

    /// <summary>
    /// The number of 1 MiB transactions in flight. By default, the transactions overflow a node's parse queue and write
    /// queue (96 MiB each).
    /// </summary>
    public int WritersPerNode { get; init; } = 256;

    /// <summary>The lists in flight.</summary>
    public int ReadersPerNode { get; init; } = 16;

    /// <summary>
    /// Floods one node until <paramref name="stop"/> is cancelled, and then waits for the outstanding responses.
    /// </summary>
    public async Task RunAsync(CheckTargetNode node, CancellationToken stop)
    {
        using NodeConnection connection = new(node, clock, RequestTimeout, options.Tls, options.Authorization);
        await Task.WhenAll(
            Enumerable
                .Range(0, WritersPerNode + ReadersPerNode)
                .Select(async worker =>
                {
                    while (!stop.IsCancellationRequested)
                    {
                        bool isServed = await (
                            worker < WritersPerNode ? WriteAsync(connection) : ListAsync(connection)
                        );
                        await CheckContext.DelayAsync(isServed ? TimeSpan.Zero : RetryDelay, stop);
                    }
                })
        );
    }

    /// <summary>
    /// Checks the responses to the flood's writes against the keys that now exist, and adds the findings to the given
    /// result. Call this method only after all floods have ended.
    /// </summary>
    public async Task<CoordinationResult> EvaluateAsync(RaftStoreClient client, CoordinationResult others)
    {
        if (_sent == 0)
        {
            return others;
        }

        HashSet<string> present = [];
        try
        {
            present.UnionWith(
                (await client.ListAsync(KeyRange.Prefix(_prefix))).Entries.Select(entry =>
                    Encoding.UTF8.GetString(entry.Key.Span)
                )
            );
        }
        catch (RaftStoreException)
        {
            return others with { Unchecked = [.. others.Unchecked, "the keys of the flood"] };
        }

        // A key must exist exactly if its write was acknowledged. Report one example of each way to break that.
        IEnumerable<RuleViolation> violations = _outcomes
            .Where(write => write.Value != present.Contains(write.Key))
            .DistinctBy(write => write.Value)
            .Select(write =>
                write.Value
                    ? new RuleViolation(
                        $"the write of {write.Key}",
                        "was acknowledged, but is lost",
                        "the key does not exist"
                    )
                    : new RuleViolation($"the write of {write.Key}", "was refused, but was applied", "the key exists")
            );
        return others with
        {
            RuleViolations = [.. others.RuleViolations, .. violations],
            Counts =
            [
                .. others.Counts,
                ("floodWrites", "flood writes applied", _outcomes.Count(write => write.Value)),
                ("floodWritesRefused", "flood writes refused", _outcomes.Count(write => !write.Value)),
            ],
        };
    }

    private static string Base64(string key) => Convert.ToBase64String(Encoding.UTF8.GetBytes(key));

    private async Task<bool> WriteAsync(NodeConnection connection)
    {
        string key = $"{_prefix}{Interlocked.Increment(ref _sent)}";
        byte[] head = Encoding.ASCII.GetBytes($$$"""{"success":[{"put":{"key":"{{{Base64(key)}}}","value":""}}]""");
        using HttpRequestMessage request = new(HttpMethod.Post, "/v1/txn")
        {
            Content = new ConcatenatedHttpContent(head, _ballast.Value),
        };
        request.Content.Headers.ContentType = new("application/json");
        (bool IsOk, byte[] Body)? response = await connection.SendAsync(request);

        // A write with an unknown outcome is not recorded, because its key may or may not exist.
        if (response is (bool isOk, byte[] body) && (isOk || NodeConnection.SaysNotApplied(body)))
        {
            _outcomes[key] = isOk;
        }

        return response is (true, _);
    }

    private async Task<bool> ListAsync(NodeConnection connection)
    {
        using HttpRequestMessage request = new(HttpMethod.Get, $"/v1/kv?prefix={Uri.EscapeDataString(options.Prefix)}");
        return await connection.SendAsync(request) is (true, _);
    }

    /// <summary>An HTTP body that consists of two byte arrays, which are sent without being copied.</summary>
    private sealed class ConcatenatedHttpContent(byte[] head, byte[] tail) : HttpContent
    {
        protected override async Task SerializeToStreamAsync(Stream stream, TransportContext? context)
        {
            await stream.WriteAsync(head);
            await stream.WriteAsync(tail);
        }

        protected override bool TryComputeLength(out long length)
        {
            length = head.Length + tail.Length;
            return true;
        }
    }
}
