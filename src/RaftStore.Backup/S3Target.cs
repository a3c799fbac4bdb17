using System.Buffers;
using Amazon;
using Amazon.Runtime;
using Amazon.S3;
using Amazon.S3.Model;

namespace RaftStore.Backup;

/// <summary>A prefix in a bucket of Amazon S3 or of a compatible server. The AWS SDK finds the credentials, usually in the <c>AWS_*</c> variables.</summary>
/// <param name="prefix">The prefix in the bucket, which must be empty or end with a slash.</param>
/// <param name="endpoint">The server's URL; null for Amazon S3.</param>
/// <param name="cancellation">Cancels all requests.</param>
internal sealed class S3Target(string bucket, string prefix, Uri? endpoint, CancellationToken cancellation) : BackupTarget
{
    /// <summary>The initial part size. An upload buffers one part in memory. S3 requires parts of at least 5 MiB.</summary>
    private const int PartBytes = 8 << 20;

    /// <summary>The number of parts after which the part size doubles. Because the parts grow, a file of nearly 500 GiB fits within S3's limit of 10,000
    /// parts.</summary>
    private const int PartsPerSize = 2000;

    /// <summary>How many bytes each range request downloads.</summary>
    private const int WindowBytes = 4 << 20;

    /// <summary>The timeout of a request, including retries. To upload an 8 MiB part within this timeout, the link must carry about 300 KiB/s.</summary>
    private static readonly TimeSpan Timeout = TimeSpan.FromSeconds(30);

    private AmazonS3Client? _client;

    /// <summary>The S3 client is created on first use, because its search for credentials may block or fail.</summary>
    private AmazonS3Client Client => _client ??= new AmazonS3Client(CreateConfig(endpoint));

    public override IEnumerable<string> ListFolders() =>
        Pages(prefix, after: null).SelectMany(page => page.CommonPrefixes ?? []).Select(folder => folder[prefix.Length..].TrimEnd('/'));

    public override IEnumerable<(string Name, long Bytes)> List(string folder, string after, string before)
    {
        string start = $"{prefix}{folder}/";

        // rclone's S3 server sorts by time, not by name, and ignores a listing's start key unless an object has that key. Because names may be out of order,
        // keep listing until a whole page of names is past the upper bound.
        return Pages(start, after.Length == 0 ? null : start + after)
            .Select(page => (page.S3Objects ?? []).ConvertAll(file => (Name: file.Key[start.Length..], file.Size ?? 0)))
            .TakeWhile(page => page.Count == 0 || page.Exists(file => string.CompareOrdinal(file.Name, before) < 0))
            .SelectMany(page => page).Where(file => IsBetween(file.Name, after, before));
    }

    public override void Write(string path, Action<SnapshotSink> write)
    {
        using S3Upload upload = new(this, prefix + path);
        write(upload.Append);
        upload.Complete();
    }

    public override IReadableFile Open(string path) =>
        new S3Download(this, prefix + path, Send(token => Client.GetObjectMetadataAsync(bucket, prefix + path, token)).ContentLength);

    public override void Delete(string path) => Send(token => Client.DeleteObjectAsync(bucket, prefix + path, token));

    public override void Dispose() => _client?.Dispose();

    private string Bucket => bucket;

    private static AmazonS3Config CreateConfig(Uri? endpoint)
    {
        string region = Variable("AWS_REGION") ?? Variable("AWS_DEFAULT_REGION") ?? "us-east-1";
        AmazonS3Config config = new()
        {
            // By default the SDK appends checksums to an upload, and some S3 servers store them as part of the file. The SDK's checksums are unnecessary,
            // because backup files have their own.
            RequestChecksumCalculation = RequestChecksumCalculation.WHEN_REQUIRED,
            ResponseChecksumValidation = ResponseChecksumValidation.WHEN_REQUIRED,
            MaxErrorRetry = 2,
            HttpClientFactory = new S3HttpClientFactory(),
        };
        if ((endpoint?.AbsoluteUri ?? Variable("AWS_ENDPOINT_URL_S3") ?? Variable("AWS_ENDPOINT_URL")) is { } url)
        {
            (config.ServiceURL, config.AuthenticationRegion, config.ForcePathStyle) = (url, region, true);
        }
        else
        {
            config.RegionEndpoint = RegionEndpoint.GetBySystemName(region);
        }

        return config;

        static string? Variable(string name) => Environment.GetEnvironmentVariable(name) is { Length: > 0 } value ? value : null;
    }

    private IEnumerable<ListObjectsV2Response> Pages(string start, string? after)
    {
        ListObjectsV2Request request = new() { BucketName = bucket, Prefix = start, Delimiter = "/", StartAfter = after };
        do
        {
            ListObjectsV2Response page = Send(token => Client.ListObjectsV2Async(request, token));
            yield return page;
            request.ContinuationToken = page.IsTruncated == true ? page.NextContinuationToken : null;
        }
        while (request.ContinuationToken is not null);
    }

    /// <summary>Runs a request, and blocks until it ends.</summary>
    private T Send<T>(Func<CancellationToken, Task<T>> request)
    {
        using var deadline = CancellationTokenSource.CreateLinkedTokenSource(cancellation);
        deadline.CancelAfter(Timeout);
        try
        {
#pragma warning disable VSTHRD002 // The SDK has no blocking calls, and the callers run on their own threads.
            return request(deadline.Token).GetAwaiter().GetResult();
#pragma warning restore VSTHRD002
        }
        catch (Exception failure) when (!cancellation.IsCancellationRequested)
        {
            string reason = failure switch
            {
                OperationCanceledException => string.Create(CultureInfo.InvariantCulture, $"no response within {Timeout.TotalSeconds} s"),
                AmazonServiceException { StatusCode: > 0 } refusal => $"{refusal.StatusCode:D} {refusal.ErrorCode}: {refusal.Message}",
                AmazonClientException when failure.Message.Contains("credentials", StringComparison.OrdinalIgnoreCase) =>
                    "no credentials were found. Set AWS_ACCESS_KEY_ID and AWS_SECRET_ACCESS_KEY",
                _ => failure.Message,
            };
            BackupError error = failure is AmazonServiceException { ErrorCode: "NoSuchKey" or "NotFound" } ? BackupError.NotFound : BackupError.Unavailable;
            throw new BackupException(error, $"S3 bucket {bucket}: {reason.ReplaceLineEndings(" ").TrimEnd('.', ' ')}", failure);
        }
    }

    /// <summary>Uploads a file of unknown length: in one request if it fits into a part, otherwise as a multipart upload.</summary>
    private sealed class S3Upload(S3Target target, string key) : IDisposable
    {
        private readonly List<PartETag> _parts = [];
        private byte[] _buffer = ArrayPool<byte>.Shared.Rent(PartBytes);
        private int _count;
        private string? _uploadId;

        public void Append(ReadOnlySpan<byte> bytes)
        {
            while (!bytes.IsEmpty)
            {
                if (_count == _buffer.Length)
                {
                    SendPart();
                }

                int taken = Math.Min(bytes.Length, _buffer.Length - _count);
                bytes[..taken].CopyTo(_buffer.AsSpan(_count));
                bytes = bytes[taken..];
                _count += taken;
            }
        }

        public void Complete()
        {
            if (_uploadId is null)
            {
                target.Send(token => target.Client.PutObjectAsync(
                    new PutObjectRequest { BucketName = target.Bucket, Key = key, InputStream = Body(), UseChunkEncoding = false }, token));
                return;
            }

            SendPart();
            target.Send(token => target.Client.CompleteMultipartUploadAsync(
                new CompleteMultipartUploadRequest { BucketName = target.Bucket, Key = key, UploadId = _uploadId, PartETags = _parts }, token));
            _uploadId = null;
        }

        /// <summary>Aborts an unfinished upload, because S3 keeps its parts and charges for them.</summary>
        public void Dispose()
        {
            ArrayPool<byte>.Shared.Return(_buffer);
            try
            {
                _ = _uploadId is null ? null : target.Send(token => target.Client.AbortMultipartUploadAsync(target.Bucket, key, _uploadId, token));
            }
            catch (BackupException)
            {
                // Ignore a failed abort, because the caller reports the original upload error.
            }
        }

        private MemoryStream Body() => new(_buffer, 0, _count, writable: false);

        private void SendPart()
        {
            _uploadId ??= target.Send(token => target.Client.InitiateMultipartUploadAsync(target.Bucket, key, token)).UploadId;
            UploadPartRequest part = new()
            {
                BucketName = target.Bucket,
                Key = key,
                UploadId = _uploadId,
                PartNumber = _parts.Count + 1,
                InputStream = Body(),
                UseChunkEncoding = false,
            };
            _parts.Add(new PartETag(_parts.Count + 1, target.Send(token => target.Client.UploadPartAsync(part, token)).ETag));
            _count = 0;
            if (_parts.Count % PartsPerSize == 0)
            {
                ArrayPool<byte>.Shared.Return(_buffer);
                _buffer = ArrayPool<byte>.Shared.Rent(2 * _buffer.Length);
            }
        }
    }

    /// <summary>Reads an object one range at a time, so that no connection stays open while the reader pauses.</summary>
    private sealed class S3Download(S3Target target, string key, long lengthBytes) : IReadableFile
    {
        private byte[]? _window = ArrayPool<byte>.Shared.Rent(WindowBytes);
        private long _start = -1;

        public long LengthBytes => lengthBytes;

        public int Read(long offsetBytes, Span<byte> into)
        {
            int total = (int)Math.Clamp(lengthBytes - offsetBytes, 0, into.Length);
            for (int done = 0; done < total;)
            {
                int within = (int)((offsetBytes + done) % WindowBytes);
                int count = Math.Min(total - done, WindowBytes - within);
                Fetch(offsetBytes + done - within).Slice(within, count).CopyTo(into[done..]);
                done += count;
            }

            return total;
        }

        public void Dispose()
        {
            if (Interlocked.Exchange(ref _window, null) is { } window)
            {
                ArrayPool<byte>.Shared.Return(window);
            }
        }

        private ReadOnlySpan<byte> Fetch(long start)
        {
            if (start != _start)
            {
                (_start, int count) = (-1, (int)Math.Min(WindowBytes, lengthBytes - start));
                GetObjectRequest request = new() { BucketName = target.Bucket, Key = key, ByteRange = new ByteRange(start, start + count - 1) };
                using GetObjectResponse response = target.Send(token => target.Client.GetObjectAsync(request, token));
                _start = target.Send(async token =>
                {
                    await response.ResponseStream.ReadExactlyAsync(_window.AsMemory(0, count), token);
                    return start;
                });
            }

            return _window;
        }
    }
}
