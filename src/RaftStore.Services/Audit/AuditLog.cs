using System.Buffers;
using System.Globalization;
using System.Text.Encodings.Web;
using System.Text.Json;
using System.Threading.Channels;
using System.Threading.RateLimiting;
using RaftStore.Cluster.Tls;
using RaftStore.Services.Errors;
using RaftStore.Storage.Files;

namespace RaftStore.Services.Audit;

/// <summary>
/// Writes one line of JSON per request to a file, a pipe or standard output, in the background. A full file is rotated,
/// and the oldest file is deleted.
/// </summary>
/// <remarks>
/// Before each write, the log checks that its path still leads to the open file. So it follows logrotate without a
/// signal.
/// </remarks>
internal sealed class AuditLog : IAsyncDisposable
{
    /// <summary>How many rotated files are kept.</summary>
    private const int MaxOldFiles = 10;

    /// <summary>
    /// Memory for lines that wait to be written: enough for 60,000 ordinary lines, or a few lines of maximum length.
    /// </summary>
    private const long MaxWaitingBytes = 64 << 20;

    private const int BatchBytes = 64 << 10;

    /// <summary>How often an idle log checks its file, and a failed write is repeated.</summary>
    private static readonly TimeSpan CheckInterval = TimeSpan.FromSeconds(1);

    /// <summary>
    /// How long logrotate gets to create the next file and set its owner, once it has renamed the last. If it finds a
    /// file there, it complains, and renames that too.
    /// </summary>
    private static readonly TimeSpan CreationDelay = TimeSpan.FromMilliseconds(100);

    /// <summary>A write that takes longer counts as failing. A busy disk or a log collector pauses for less.</summary>
    private static readonly TimeSpan StallTimeout = TimeSpan.FromSeconds(5);

    private static readonly JsonWriterOptions Json = new() { Encoder = JavaScriptEncoder.UnsafeRelaxedJsonEscaping };

    private readonly AuditSettings _settings;
    private readonly string _node;
    private readonly ILogger _log;
    private readonly TimeProvider _time;
    private readonly Channel<AuditLine> _waiting = Channel.CreateUnbounded<AuditLine>(
        new UnboundedChannelOptions { SingleReader = true }
    );

    /// <summary>
    /// Throttles lines that may be part of a flood, so that an attacker would need days to push older lines out of a
    /// default-sized audit log. Failed logins and renewals have separate limits, so a flood of other requests cannot
    /// hide them.
    /// </summary>
    private readonly PartitionedRateLimiter<AuditLine> _floodLines = PartitionedRateLimiter.Create<
        AuditLine,
        (bool IsFailedLogin, bool HasLease)
    >(line =>
        RateLimitPartition.GetTokenBucketLimiter(
            (
                IsFailedLogin: line.About is not null && line.Outcome == ProblemType.Unauthenticated.Name,
                HasLease: line.Lease != 0
            ),
            _ =>
                new()
                {
                    TokenLimit = 1000,
                    TokensPerPeriod = 1,
                    ReplenishmentPeriod = TimeSpan.FromSeconds(1),
                }
        )
    );

    /// <summary>The lines that are being written. They outlast a restart of the writer.</summary>
    private readonly ArrayBufferWriter<byte> _batch = new(2 * BatchBytes);

    private readonly Task _writing;
    private int _batchLines;
    private IAppendFile? _file;
    private long _waitingBytes;
    private long _dropped;

    /// <summary>The lines that were throttled since the last queued line. The next line reports this number.</summary>
    private long _skipped;
    private volatile bool _isStopping;
    private volatile string? _error;

    /// <summary>The timestamp at which the current write began; 0 between writes.</summary>
    private long _writingSince;

    /// <summary>Opens the file. If that fails, the log keeps trying, and <see cref="Failure"/> says why.</summary>
    public AuditLog(AuditSettings settings, string node, Supervisor supervisor, ILogger log)
    {
        _settings = settings;
        _node = node;
        _log = log;
        _time = supervisor.Time;
        try
        {
            _file = IAppendFile.Open(settings.Path);
        }
        catch (Exception e) when (e is IOException or UnauthorizedAccessException)
        {
            NoteError(e);
        }

        // The supervisor restarts the writer after an unexpected error.
        _writing = supervisor.RunAsync(Job.AuditLog, () => Offload.RunAsync(WriteAllAsync), NoteError);
    }

    /// <summary>The time of day for a new line.</summary>
    public DateTimeOffset Now => _time.GetUtcNow();

    /// <summary>How many lines were lost because they could not be written.</summary>
    public long Dropped => Interlocked.Read(ref _dropped);

    /// <summary>
    /// A clause that says why lines cannot be written now; null if they can. It changes within seconds, also on an idle
    /// node. Thread-safe.
    /// </summary>
    public string? Failure
    {
        get
        {
            if (_error is { } error)
            {
                return error;
            }

            if (IsStalled || Interlocked.Read(ref _waitingBytes) >= MaxWaitingBytes / 2)
            {
                return $"{Destination} does not take lines as fast as they arrive";
            }

            return null;
        }
    }

    /// <summary>True if requests must be rejected because the audit log cannot record them.</summary>
    public bool MustRefuse => _settings.RefusesWhenFull && Failure is not null;

    private string Destination => _settings.Path == StandardStreams.Dash ? "standard output" : _settings.Path;

    private bool IsStalled
    {
        get
        {
            long since = Interlocked.Read(ref _writingSince);
            return since != 0 && _time.GetElapsedTime(since) >= StallTimeout;
        }
    }

    /// <summary>Queues a line. The line is discarded if the queue is full.</summary>
    /// <param name="mayBeFlood">
    /// True to throttle the line: excess lines are only counted, so an attacker cannot push evidence out of the files.
    /// </param>
    public void Write(AuditLine line, bool mayBeFlood = false)
    {
        using RateLimitLease? permit = mayBeFlood ? _floodLines.AttemptAcquire(line) : null;
        if (permit is { IsAcquired: false })
        {
            Interlocked.Increment(ref _skipped);
            return;
        }

        // Reserve the line's memory first, and give it back if the line cannot be queued.
        long waitingBytes = Interlocked.Add(ref _waitingBytes, line.Bytes);
        bool isQueued =
            waitingBytes <= MaxWaitingBytes
            && _waiting.Writer.TryWrite(line with { Skipped = Interlocked.Exchange(ref _skipped, 0) });
        if (!isQueued)
        {
            Interlocked.Add(ref _waitingBytes, -line.Bytes);
            Interlocked.Increment(ref _dropped);
        }
    }

    /// <summary>
    /// Writes the waiting lines. Gives up if a write hangs, so that a pipe that nobody reads cannot keep the node from
    /// stopping.
    /// </summary>
    public async ValueTask DisposeAsync()
    {
        _isStopping = true;
        _waiting.Writer.TryComplete();
        while (!_writing.IsCompleted && !IsStalled)
        {
            await WaitBrieflyAsync(_writing);
        }

        await _floodLines.DisposeAsync();
    }

    /// <summary>Waits for a task, but at most for <see cref="CheckInterval"/>.</summary>
    private async Task WaitBrieflyAsync(Task task) => await task.WaitAsync(CheckInterval, _time).SuppressThrowing();

    private async Task WriteAllAsync()
    {
        ArrayBufferWriter<byte> formatted = new();

        // A batch is left over only after a restart of the writer.
        while (_batchLines > 0 || await WaitForLinesAsync())
        {
            while (_batch.WrittenCount < BatchBytes && _waiting.Reader.TryRead(out AuditLine? line))
            {
                AddToBatch(line, formatted);
            }

            while (!await TryWriteAsync(_batch.WrittenMemory))
            {
                // With --audit-log-full refuse, the batch is retried until it is written. Otherwise it is lost.
                if (!_settings.RefusesWhenFull || _isStopping)
                {
                    Interlocked.Add(ref _dropped, _batchLines);
                    break;
                }

                await Task.Delay(CheckInterval, _time);
            }

            _batch.ResetWrittenCount();
            _batchLines = 0;
        }

        Close();
    }

    /// <param name="formatted">
    /// A buffer for the line, so that one that cannot be formatted does not damage the others.
    /// </param>
    private void AddToBatch(AuditLine line, ArrayBufferWriter<byte> formatted)
    {
        Interlocked.Add(ref _waitingBytes, -line.Bytes);
        formatted.ResetWrittenCount();
        try
        {
            Format(formatted, line);
        }
        catch
        {
            Interlocked.Increment(ref _dropped);
            throw;
        }

        _batch.Write(formatted.WrittenSpan);
        _batchLines++;
    }

    /// <summary>Keeps checking the file while there is nothing to write.</summary>
    /// <returns>False once the log is stopping and has no more lines.</returns>
    private async Task<bool> WaitForLinesAsync()
    {
        Task<bool> arrival = _waiting.Reader.WaitToReadAsync().AsTask();
        await WaitBrieflyAsync(arrival);
        while (!arrival.IsCompleted)
        {
            await TryWriteAsync(ReadOnlyMemory<byte>.Empty);
            await WaitBrieflyAsync(arrival);
        }

        return await arrival;
    }

    /// <param name="lines">Empty to only check the file.</param>
    private async ValueTask<bool> TryWriteAsync(ReadOnlyMemory<byte> lines)
    {
        Interlocked.Exchange(ref _writingSince, _time.GetTimestamp());
        try
        {
            IAppendFile file = await FollowPathAsync();
            if (lines.IsEmpty)
            {
                file.Check();
            }
            else
            {
                Append(file, lines.Span);
            }

            _error = null;
            return true;
        }
        catch (Exception e) when (e is IOException or UnauthorizedAccessException)
        {
            NoteError(e);
            return false;
        }
        finally
        {
            Interlocked.Exchange(ref _writingSince, 0);
        }
    }

    /// <summary>Returns the file that is at the path now.</summary>
    private async ValueTask<IAppendFile> FollowPathAsync()
    {
        if (_file is { IsAtPath: false })
        {
            Close();
            await Task.Delay(CreationDelay, _time);
        }

        _file ??= IAppendFile.Open(_settings.Path);
        return _file;
    }

    private void Append(IAppendFile file, ReadOnlySpan<byte> lines)
    {
        long lengthBytes = file.LengthBytes;
        if (lengthBytes > 0 && lengthBytes + lines.Length > _settings.MaxFileBytes)
        {
            file = Rotate();
        }

        file.Append(lines);
    }

    /// <returns>The new file.</returns>
    private IAppendFile Rotate()
    {
        Close();
        for (int number = MaxOldFiles - 1; number >= 0; number--)
        {
            string from = number == 0 ? _settings.Path : $"{_settings.Path}.{number}";
            if (File.Exists(from))
            {
                File.Move(from, $"{_settings.Path}.{number + 1}", overwrite: true);
            }
        }

        _file = IAppendFile.Open(_settings.Path);
        return _file;
    }

    private void Close()
    {
        _file?.Dispose();
        _file = null;
    }

    private void NoteError(Exception error)
    {
        bool isNew = _error is null;
        _error = $"{Destination} cannot be written: {error.Message}";
        if (isNew)
        {
            SecurityLog.AuditFailed(_log, _settings.Path, error.Message);
        }
    }

    private static void FormatFlag(Utf8JsonWriter json, ReadOnlySpan<byte> name, bool? value)
    {
        if (value is { } known)
        {
            json.WriteBoolean(name, known);
        }
    }

    private static void FormatNumber(Utf8JsonWriter json, ReadOnlySpan<byte> name, long value)
    {
        if (value > 0)
        {
            json.WriteNumber(name, value);
        }
    }

    /// <summary>The id is a string, as in the API: it may have more digits than a JavaScript number.</summary>
    private static void FormatLease(Utf8JsonWriter json, long lease)
    {
        if (lease != 0)
        {
            json.WriteString("lease"u8, lease.ToString(CultureInfo.InvariantCulture));
        }
    }

    private static void FormatKeys(Utf8JsonWriter json, IReadOnlyList<AuditedKeys> all)
    {
        if (all is [var only])
        {
            FormatOne(only);
        }
        else if (all.Count > 1)
        {
            json.WriteStartArray("keys"u8);
            foreach (AuditedKeys one in all)
            {
                json.WriteStartObject();
                FormatOne(one);
                json.WriteEndObject();
            }

            json.WriteEndArray();
        }

        void FormatOne(AuditedKeys one)
        {
            KeyRangeJsonWriter.Write(json, one.Keys);
            FormatFlag(json, "write"u8, one.IsWrite ? true : null);
            FormatNumber(json, "at"u8, one.Revision);
            FormatLease(json, one.Lease);
        }
    }

    private void Format(ArrayBufferWriter<byte> target, AuditLine line)
    {
        using (Utf8JsonWriter json = new(target, Json))
        {
            json.WriteStartObject();
            json.WriteString("time"u8, line.Time.UtcDateTime);
            json.WriteString("node"u8, _node);
            json.WriteString("who"u8, line.Who);
            FormatFlag(json, "token"u8, line.IsOfToken ? true : null);
            if (line.Jwt is (string issuer, string subject))
            {
                json.WriteString("iss"u8, issuer);
                json.WriteString("sub"u8, subject);
            }

            if (line.Serial is not null)
            {
                json.WriteString("serial"u8, line.Serial);
            }

            json.WriteString("from"u8, line.From);
            json.WriteString("action"u8, line.Action);
            if (line.About is not null)
            {
                json.WriteString("about"u8, line.About);
            }

            line.Grants?.WriteTo(json);
            FormatLease(json, line.Lease);
            FormatKeys(json, line.Keys);
            json.WriteString("outcome"u8, line.Outcome);
            FormatFlag(json, "succeeded"u8, line.Succeeded);
            FormatNumber(json, "since"u8, line.Since);
            FormatNumber(json, "revision"u8, line.Revision);
            FormatNumber(json, "skipped"u8, line.Skipped);
            json.WriteEndObject();
        }

        target.Write("\n"u8);
    }
}
