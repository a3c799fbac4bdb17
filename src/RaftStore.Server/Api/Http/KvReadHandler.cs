using System.Runtime.CompilerServices;
using RaftStore.Cluster.Overload;
using RaftStore.Kv;
using RaftStore.Kv.History;
using RaftStore.Node;
using RaftStore.Server.Overload;
using RaftStore.Server.Requests;
using RaftStore.Server.Responses;
using RaftStore.Services.History;

namespace RaftStore.Server.Api.Http;

/// <summary>Reads one key.</summary>
internal sealed class KvReadHandler(KvService store, CommonHeaders common)
{
    /// <summary>How many bytes of a value are written between flushes.</summary>
    private const int SliceBytes = 64 << 10;

    private const string StalenessHeader = "RaftStore-Staleness-Ms";

    /// <summary>Handles <c>GET</c> and <c>HEAD</c> for a key.</summary>
    [AsyncMethodBuilder(typeof(PoolingAsyncValueTaskMethodBuilder<>))]
    public async ValueTask<Problem?> GetAsync(HttpContext context, KvRequest request)
    {
        IHeaderDictionary headers = context.Request.Headers;
        if (EntityTags.TryParse("If-Match", headers.IfMatch, out EntityTag match) is { } badMatch)
        {
            return badMatch;
        }

        if (EntityTags.TryParse("If-None-Match", headers.IfNoneMatch, out EntityTag noneMatch) is { } badNoneMatch)
        {
            return badNoneMatch;
        }

        ReadConstraints constraints = KeyQuery.ConstraintsOf(request.Target) with { ReadsKeys = true };
        if (constraints is not { Revision: null, At: null })
        {
            constraints = constraints with { Range = KvRange.Only(request.Key) };
        }

        using ReadOutcome read = await store.ReadAsync(request.Call, constraints, ContinuationThread.EventLoop);
        if (SetStaleness(context.Response, read) is { } refused)
        {
            request.Received.Audit?.Note(KvRange.Only(request.Key.ToArray()), KeyAccess.Read);
            return refused;
        }

        KvView view = read.View!;
        long revision = read.Revision;
        if (
            Find(
                request,
                read.Reader!,
                revision,
                match,
                out StoredItem item,
                out int valueBytes,
                out Attribution attribution
            ) is
            { } absent
        )
        {
            return absent;
        }

        if (valueBytes > SliceBytes)
        {
            // Move to the thread pool, because copying and sending a long value would block the I/O thread or the event
            // loop.
            await context.NextTimeSlice();
        }

        if (valueBytes > MemoryBudget.FreeBytes)
        {
            Problem? overloaded = await context.HoldResponseAsync(ResponseMemory.BytesFor(valueBytes, items: 1));
            if (overloaded is not null)
            {
                return overloaded;
            }

            // Find left the long value out. Copy it now that its memory is reserved.
            read.Reader!.TryGet(request.Key.Span, revision, out item);
        }

        // The item is a copy, so release the store's reader before waiting for the client.
        read.Dispose();
        HttpResponse response = context.Response;
        common.Apply(response, view.Revision);
        response.Headers.ETag = EntityTags.Format(item.ModRevision);
        SetAttribution(context, view, item.ModRevision, attribution);
        if (noneMatch.IsGiven && noneMatch.Matches(item.ModRevision))
        {
            response.StatusCode = StatusCodes.Status304NotModified;
            return null;
        }

        await WriteAsync(context, request, item);
        return null;
    }

    /// <summary>Sets the staleness header of a stale read.</summary>
    /// <returns>Why the read is refused, or null.</returns>
    public static Problem? SetStaleness(HttpResponse response, in ReadOutcome read)
    {
        if (read.StalenessMs >= 0)
        {
            response.Headers[StalenessHeader] =
                read.StalenessMs == ReadOutcome.UnknownAge
                    ? "unknown"
                    : read.StalenessMs.ToString(CultureInfo.InvariantCulture);
        }

        return read.Problem;
    }

    /// <summary>
    /// Looks up the key. If the value is longer than <see cref="MemoryBudget.FreeBytes"/>, the returned item omits the
    /// value.
    /// </summary>
    /// <returns>The error to respond with, or null if <paramref name="item"/> was found.</returns>
    private static Problem? Find(
        KvRequest request,
        KvReader reader,
        long revision,
        EntityTag match,
        out StoredItem item,
        out int valueBytes,
        out Attribution attribution
    )
    {
        KvView view = reader.View;
        bool exists = reader.TryGet(
            request.Key.Span,
            revision,
            MemoryBudget.FreeBytes,
            out item,
            out valueBytes,
            out attribution
        );
        if (match.IsGiven && !match.Matches(item.ModRevision))
        {
            return new Problem(
                ProblemType.ConditionFailed,
                exists ? $"The key is at mod revision {item.ModRevision}." : "The key does not exist."
            )
            {
                CurrentRevision = item.ModRevision,
                StoreRevision = view.Revision,
            };
        }

        if (!exists)
        {
            return new Problem(ProblemType.KeyNotFound, $"The key does not exist at revision {revision}.")
            {
                StoreRevision = view.Revision,
                DeletedRevision = reader.DeletedRevision(request.Key.Span, revision),
            };
        }

        return null;
    }

    /// <summary>Sets the headers with the time and the author of a key's last change, if they are known.</summary>
    private static void SetAttribution(HttpContext context, KvView view, long revision, Attribution attribution)
    {
        if (HistoryService.TimeOf(attribution.TimeMs) is not { } time)
        {
            return;
        }

        // Last-Modified must not be later than Date (RFC 9110 §8.8.2.1). But the leader's clock may be ahead, and
        // Kestrel's date is up to a second old.
        IHeaderDictionary headers = context.Response.Headers;
        DateTimeOffset now = DateTimeOffset.UtcNow;
        if (time > now.AddSeconds(-2))
        {
            headers.Date = now.ToString("R", CultureInfo.InvariantCulture);
        }

        // Without no-cache, browsers and proxies would guess from Last-Modified how long they may serve a stale value
        // (RFC 9111 §4.2.2).
        headers.LastModified = (time < now ? time : now).ToString("R", CultureInfo.InvariantCulture);
        headers.CacheControl = "no-cache";
        if (view.IsTimeInDoubt(revision))
        {
            headers["RaftStore-Time-In-Doubt"] = "true";
        }

        // Every header slows small gets, and few callers want these. A caller asks for them with Prefer (RFC 7240).
        if (
            context
                .Request.Headers.GetCommaSeparatedValues(Parameters.Prefer.Name)
                .Contains("author", StringComparer.OrdinalIgnoreCase)
        )
        {
            Author author = view.AuthorOf(attribution);
            string kind = HistoryService.NameOf(author.Kind);
            headers["RaftStore-Author"] = author.Kind is AuthorKind.User or AuthorKind.Token
                ? $"{kind}:{Uri.EscapeDataString(author.Name)}"
                : kind;
            headers["RaftStore-Time"] = Contracts.Moment.Format(time);
            if (view.NoteOf(revision) is { } note)
            {
                // A null value sets no header.
                headers[WriteGuardHeaders.MessageHeader] = note.Message is null
                    ? null
                    : Uri.EscapeDataString(note.Message);
                headers["RaftStore-Undid"] = note.Undid == 0 ? null : $"{note.Undid}";
                headers["RaftStore-Reverted-To"] = note.RevertedTo == 0 ? null : $"{note.RevertedTo}";
            }
        }
    }

    private static async ValueTask WriteAsync(HttpContext context, KvRequest request, StoredItem item)
    {
        HttpResponse response = context.Response;
        IHeaderDictionary headers = response.Headers;
        headers["RaftStore-Create-Revision"] = item.CreateRevision.ToString(CultureInfo.InvariantCulture);
        headers["RaftStore-Mod-Revision"] = item.ModRevision.ToString(CultureInfo.InvariantCulture);
        headers["RaftStore-Version"] = item.Version.ToString(CultureInfo.InvariantCulture);
        if (item.Lease != 0)
        {
            headers["RaftStore-Lease"] = item.Lease.ToString(CultureInfo.InvariantCulture);
        }

        if (MediaTypes.Accepts(context.Request.Headers.Accept, MediaTypes.Json))
        {
            response.ContentType = MediaTypes.Json;
            await response.BodyWriter.WriteItemAsync(item, keysOnly: false, Parameters.IsUtf8(request.Target));
            return;
        }

        response.ContentType = "application/octet-stream";
        response.ContentLength = item.Value.Length;
        if (HttpMethods.IsHead(context.Request.Method))
        {
            return;
        }

        PipeWriter writer = response.BodyWriter;
        if (item.Value.Length <= SliceBytes)
        {
            writer.Write(item.Value.Span);
            return;
        }

        // Between the slices of a long value, DemandAccess checks that the caller may still read this key.
        request.Received.ListedRange = KvRange.Only(request.Key);

        // Flush every slice. In a non-chunked response, Kestrel does not send bytes that are written after the last
        // flush.
        for (ReadOnlyMemory<byte> rest = item.Value; !rest.IsEmpty; )
        {
            int length = Math.Min(rest.Length, SliceBytes);
            if (response.HasStarted)
            {
                request.Received.DemandAccess();
            }

            writer.Write(rest.Span[..length]);
            rest = rest[length..];
            if ((await writer.FlushAsync()).IsCompleted)
            {
                return;
            }
        }
    }
}
