using System.Buffers;
using System.Globalization;
using System.Text.Encodings.Web;
using System.Text.Json;
using System.Threading.Channels;
using System.Threading.RateLimiting;
using RaftStore.Cluster.Tls;
using RaftStore.Services.Errors;

namespace RaftStore.Services.Audit;

/// <summary>Writes one line of JSON per request to a file, in the background. A full file is rotated, and the oldest file is deleted.</summary>
internal sealed class AuditLog : IAsyncDisposable
{
    /// <summary>How many rotated files are kept.</summary>
    private const int MaxOldFiles = 10;

    /// <summary>Memory for lines that wait to be written: enough for 60,000 ordinary lines, or a few lines of maximum length.</summary>
    private const long MaxWaitingBytes = 64 << 20;

    private const int BatchBytes = 64 << 10;

    private static readonly TimeSpan RetryInterval = TimeSpan.FromSeconds(1);
    private static readonly JsonWriterOptions Json = new() { Encoder = JavaScriptEncoder.UnsafeRelaxedJsonEscaping };

    private readonly AuditSettings _settings;
    private readonly string _node;
    private readonly ILogger _log;
    private readonly Channel<AuditLine> _waiting = Channel.CreateUnbounded<AuditLine>(new UnboundedChannelOptions { SingleReader = true });

    /// <summary>Throttles lines that may be part of a flood, so that an attacker would need days to push older lines out of a default-sized audit log. Failed
    /// logins and renewals have separate limits, so a flood of other requests cannot hide them.</summary>
    private readonly PartitionedRateLimiter<AuditLine> _floodLines = PartitionedRateLimiter.Create<AuditLine, (bool, bool)>(line =>
        RateLimitPartition.GetTokenBucketLimiter((line.About is not null && line.Outcome == ProblemType.Unauthenticated.Name, line.Lease != 0),
            _ => new() { TokenLimit = 1000, TokensPerPeriod = 1, ReplenishmentPeriod = TimeSpan.FromSeconds(1) }));

    private readonly Task _writing;
    private FileStream? _file;
    private long _waitingBytes;
    private long _dropped;
    private long _skipped;
    private volatile bool _isStopping;
    private volatile bool _isBroken;

    /// <summary>Opens the file.</summary>
    /// <exception cref="SettingsException">The file cannot be opened.</exception>
    public AuditLog(AuditSettings settings, string node, ILogger log)
    {
        (_settings, _node, _log) = (settings, node, log);
        try
        {
            _file = Open();
        }
        catch (Exception e) when (e is IOException or UnauthorizedAccessException)
        {
            throw new SettingsException($"--audit-log cannot be written: {e.Message}");
        }

        _writing = Task.Run(WriteAllAsync);
    }

    /// <summary>How many lines were lost because they could not be written.</summary>
    public long Dropped => Interlocked.Read(ref _dropped);

    /// <summary>True if requests must be rejected because the audit log cannot record them.</summary>
    public bool MustRefuse => _settings.RefusesWhenFull && (_isBroken || Interlocked.Read(ref _waitingBytes) >= MaxWaitingBytes / 2);

    /// <summary>Queues a line. The line is discarded if the queue is full.</summary>
    /// <param name="mayBeFlood">True to throttle the line: excess lines are only counted, so an attacker cannot push evidence out of the files.</param>
    public void Write(AuditLine line, bool mayBeFlood = false)
    {
        using RateLimitLease? permit = mayBeFlood ? _floodLines.AttemptAcquire(line) : null;
        if (permit is { IsAcquired: false })
        {
            Interlocked.Increment(ref _skipped);
        }
        else if (Interlocked.Add(ref _waitingBytes, line.Bytes) > MaxWaitingBytes
            || !_waiting.Writer.TryWrite(line with { Skipped = Interlocked.Exchange(ref _skipped, 0) }))
        {
            Interlocked.Add(ref _waitingBytes, -line.Bytes);
            Interlocked.Increment(ref _dropped);
        }
    }

    /// <inheritdoc/>
    public async ValueTask DisposeAsync()
    {
        _isStopping = true;
        _waiting.Writer.TryComplete();
#pragma warning disable VSTHRD003 // This object started it.
        await _writing;
#pragma warning restore VSTHRD003
        _file?.Dispose();
        await _floodLines.DisposeAsync();
    }

    private async Task WriteAllAsync()
    {
        ArrayBufferWriter<byte> batch = new(2 * BatchBytes);
        while (await _waiting.Reader.WaitToReadAsync())
        {
            int lines = 0;
            while (batch.WrittenCount < BatchBytes && _waiting.Reader.TryRead(out AuditLine? line))
            {
                Format(batch, line);
                Interlocked.Add(ref _waitingBytes, -line.Bytes);
                lines++;
            }

            while (!TryWrite(batch.WrittenSpan))
            {
                if (!_settings.RefusesWhenFull || _isStopping)
                {
                    Interlocked.Add(ref _dropped, lines);
                    break;
                }

                await Task.Delay(RetryInterval);
            }

            batch.ResetWrittenCount();
        }
    }

    private bool TryWrite(ReadOnlySpan<byte> lines)
    {
        try
        {
            _file ??= Open();
            if (_file.CanSeek && _file.Length > 0 && _file.Length + lines.Length > _settings.MaxFileBytes)
            {
                Rotate();
            }

            long before = _file.CanSeek ? _file.Length : 0;
            try
            {
                _file.Write(lines);
            }
            catch (IOException) when (_file.CanSeek)
            {
                // Truncate the partly written line, which would make the next line unreadable.
                _file.SetLength(before);
                throw;
            }

            _isBroken = false;
            return true;
        }
        catch (Exception e) when (e is IOException or UnauthorizedAccessException)
        {
            if (!_isBroken)
            {
                SecurityLog.AuditFailed(_log, _settings.Path, e.Message);
            }

            _isBroken = true;
            return false;
        }
    }

    private FileStream Open()
    {
        // A pipe, such as /dev/stdout, cannot be appended to.
        bool isFile = !File.Exists(_settings.Path) || !File.GetAttributes(_settings.Path).HasFlag(FileAttributes.Device);
        FileStreamOptions options = new()
        {
            Mode = isFile ? FileMode.Append : FileMode.Open,
            Access = FileAccess.Write,
            Share = FileShare.Read,
            BufferSize = 0
        };
        if (!OperatingSystem.IsWindows())
        {
            options.UnixCreateMode = UnixFileMode.UserRead | UnixFileMode.UserWrite;
        }

        return new FileStream(_settings.Path, options);
    }

    private void Rotate()
    {
        _file!.Dispose();
        _file = null;
        for (int number = MaxOldFiles - 1; number >= 0; number--)
        {
            string from = number == 0 ? _settings.Path : $"{_settings.Path}.{number}";
            if (File.Exists(from))
            {
                File.Move(from, $"{_settings.Path}.{number + 1}", overwrite: true);
            }
        }

        _file = Open();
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
