using System.Buffers;
using System.Net;
using System.Security.Cryptography;
using Amazon.Runtime;
using Amazon.S3;
using Amazon.S3.Model;

namespace RaftStore.Backup;

/// <summary>
/// A prefix in a bucket of Amazon S3 or of a compatible server. Credentials, the region and the CAs come from the
/// <c>AWS_*</c> variables.
/// </summary>
public sealed class S3Target : BackupTarget
{
    /// <summary>
    /// The initial part size. An upload buffers one part in memory. S3 requires parts of at least 5 MiB.
    /// </summary>
    private const int PartBytes = 8 << 20;

    /// <summary>
    /// The number of parts after which the part size doubles. Because the parts grow, a file of nearly 500 GiB fits
    /// within S3's limit of 10,000 parts.
    /// </summary>
    private const int PartsPerSize = 2000;

    /// <summary>The S3 reference says that a server may need several minutes to join the parts of an upload.</summary>
    private const int CompletionTimeoutSeconds = 900;

    /// <summary>How many bytes each range request downloads.</summary>
    private const int WindowBytes = 4 << 20;

    /// <summary>
    /// How many bytes the first request downloads. The manifest and most change files fit, and a look at a large file
    /// stays cheap.
    /// </summary>
    private const int FirstWindowBytes = 256 << 10;

    private readonly string _bucket,
        _prefix;
    private readonly Uri? _endpoint;
    private readonly DateTime? _versionAt;
    private readonly AwsConnection _aws;

    // The version of each object that List has returned, by key. Empty without _versionAt.
    private readonly Dictionary<string, string> _versions = [];
    private AmazonS3Client? _client;

    /// <summary>Sends no request.</summary>
    /// <param name="prefix">The prefix in the bucket, which must be empty or end with a slash.</param>
    /// <param name="endpoint">The server's URL; null for Amazon S3.</param>
    /// <param name="cancellation">Cancels all requests.</param>
    /// <param name="versionAt">
    /// Read the last version of each object that was written up to this UTC time, even if a delete marker hides it.
    /// Null to read the current objects.
    /// </param>
    /// <param name="environment">
    /// Looks up variables; null for the process's. The AWS SDK always reads an access key from the process's variables.
    /// </param>
    public S3Target(
        string bucket,
        string prefix,
        Uri? endpoint,
        CancellationToken cancellation,
        DateTime? versionAt = null,
        Func<string, string?>? environment = null
    )
    {
        _bucket = bucket;
        _prefix = prefix;
        _endpoint = endpoint;
        _versionAt = versionAt;
        _aws = new AwsConnection(environment ?? Environment.GetEnvironmentVariable, cancellation);
    }

    /// <summary>The S3 client is created on first use, because its search for credentials may block or fail.</summary>
    private AmazonS3Client Client => _client ??= CreateClient();

    /// <inheritdoc/>
    public override IEnumerable<string> ListFolders() =>
        (
            _versionAt is null
                ? Pages(_prefix, after: null).Select(page => page.CommonPrefixes)
                : VersionPages(_prefix).Select(page => page.CommonPrefixes)
        )
            .SelectMany(folders => folders ?? [])
            .Select(folder => folder[_prefix.Length..].TrimEnd('/'))
            .Distinct();

    /// <inheritdoc/>
    public override IEnumerable<(string Name, long Bytes)> List(string folder, string after, string before)
    {
        string start = $"{_prefix}{folder}/";
        if (_versionAt is not null)
        {
            List<S3ObjectVersion> versions = [.. Versions(start)];
            versions.ForEach(version => _versions[version.Key] = version.VersionId);
            return versions
                .Select(version => (Name: version.Key[start.Length..], version.Size ?? 0))
                .Where(file => IsBetween(file.Name, after, before));
        }

        // rclone's S3 server sorts by time, not by name, and ignores a listing's start key unless an object has that
        // key. Because names may be out of order, keep listing until a whole page of names is past the upper bound.
        return Pages(start, after.Length == 0 ? null : start + after)
            .Select(page => (page.S3Objects ?? []).ConvertAll(file => (Name: file.Key[start.Length..], file.Size ?? 0)))
            .TakeWhile(page => page.Count == 0 || page.Exists(file => string.CompareOrdinal(file.Name, before) < 0))
            .SelectMany(page => page)
            .Where(file => IsBetween(file.Name, after, before));
    }

    /// <inheritdoc/>
    public override void Write(string path, Action<SnapshotSink> write)
    {
        using S3Upload upload = new(this, _prefix + path);
        write(upload.Append);
        upload.Complete();
    }

    /// <inheritdoc/>
    public override IReadableFile Open(string path)
    {
        string key = _prefix + path;
        if (_versionAt is null)
        {
            return new S3Download(this, key, version: null);
        }

        string version = _versions.GetValueOrDefault(key)
            ?? Versions(key).FirstOrDefault(found => found.Key == key)?.VersionId
            ?? throw new BackupException(
                BackupError.NotFound,
                $"S3 bucket {_bucket}: {key} has no version from that time or earlier"
            );
        return new S3Download(this, key, version);
    }

    /// <inheritdoc/>
    public override void Delete(string path) => Send(token => Client.DeleteObjectAsync(_bucket, _prefix + path, token));

    /// <inheritdoc/>
    public override void Dispose() => _client?.Dispose();

    private AmazonS3Client CreateClient()
    {
        string? url = _endpoint?.AbsoluteUri
            ?? _aws.Variable("AWS_ENDPOINT_URL_S3")
            ?? _aws.Variable("AWS_ENDPOINT_URL");
        AmazonS3Config config = _aws.Configure(new AmazonS3Config(), url);
        config.ForcePathStyle = url is not null;

        // By default the SDK appends checksums to an upload, and some S3 servers store them as part of the file.
        // Uploads have Content-MD5 instead.
        config.RequestChecksumCalculation = RequestChecksumCalculation.WHEN_REQUIRED;
        config.ResponseChecksumValidation = ResponseChecksumValidation.WHEN_REQUIRED;
        AWSCredentials? identity = WebIdentityCredentials.Find(_aws);
        return new AmazonS3Client(identity ?? new DefaultCredentials(config), config);
    }

    private IEnumerable<ListObjectsV2Response> Pages(string start, string? after)
    {
        ListObjectsV2Request request = new()
        {
            BucketName = _bucket,
            Prefix = start,
            Delimiter = "/",
            StartAfter = after,
        };
        do
        {
            ListObjectsV2Response page = Send(token => Client.ListObjectsV2Async(request, token));
            yield return page;
            request.ContinuationToken = page.IsTruncated == true ? page.NextContinuationToken : null;
        } while (request.ContinuationToken is not null);
    }

    /// <summary>
    /// The version to read of each object. S3 lists an object's versions from the newest to the oldest.
    /// </summary>
    private IEnumerable<S3ObjectVersion> Versions(string start) =>
        VersionPages(start)
            .SelectMany(page => page.Versions ?? [])
            .Where(version => version.IsDeleteMarker != true && version.LastModified?.ToUniversalTime() <= _versionAt)
            .DistinctBy(version => version.Key);

    private IEnumerable<ListVersionsResponse> VersionPages(string start)
    {
        ListVersionsRequest request = new()
        {
            BucketName = _bucket,
            Prefix = start,
            Delimiter = "/",
        };
        do
        {
            ListVersionsResponse page = Send(token => Client.ListVersionsAsync(request, token));
            yield return page;
            request.KeyMarker = page.IsTruncated == true ? page.NextKeyMarker : null;
            request.VersionIdMarker = page.NextVersionIdMarker;
        } while (!string.IsNullOrEmpty(request.KeyMarker));
    }

    private T Send<T>(Func<CancellationToken, Task<T>> request, int? timeoutSeconds = null)
    {
        try
        {
            return _aws.Send($"S3 bucket {_bucket}", request, timeoutSeconds);
        }
        catch (BackupException failure)
            when (failure.InnerException
                    is HttpRequestException { HttpRequestError: HttpRequestError.SecureConnectionError }
            )
        {
            // The next client reads AWS_CA_BUNDLE again, so a new CA needs no restart.
            _client?.Dispose();
            _client = null;
            throw;
        }
    }

    /// <summary>
    /// Uploads a file of unknown length: in one request if it fits into a part, otherwise as a multipart upload.
    /// </summary>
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
                PutObjectRequest whole = new()
                {
                    BucketName = target._bucket,
                    Key = key,
                    InputStream = Body(),
                    MD5Digest = Md5(),
                    UseChunkEncoding = false,
                };
                target.Send(token => target.Client.PutObjectAsync(whole, token));
                return;
            }

            SendPart();
            target.Send(
                token =>
                    target.Client.CompleteMultipartUploadAsync(
                        new CompleteMultipartUploadRequest
                        {
                            BucketName = target._bucket,
                            Key = key,
                            UploadId = _uploadId,
                            PartETags = _parts,
                        },
                        token
                    ),
                CompletionTimeoutSeconds
            );
            _uploadId = null;
        }

        /// <summary>Aborts an unfinished upload, because S3 keeps its parts and charges for them.</summary>
        public void Dispose()
        {
            ArrayPool<byte>.Shared.Return(_buffer);
            try
            {
                if (_uploadId is not null)
                {
                    target.Send(token =>
                        target.Client.AbortMultipartUploadAsync(target._bucket, key, _uploadId, token)
                    );
                }
            }
            catch (BackupException)
            {
                // Ignore a failed abort, because the caller reports the original upload error.
            }
        }

        private MemoryStream Body() => new(_buffer, 0, _count, writable: false);

#pragma warning disable CA5351 // Amazon S3 refuses an upload without a checksum if the bucket has Object Lock. MD5 is the checksum that all servers know.
        private string Md5() => Convert.ToBase64String(MD5.HashData(_buffer.AsSpan(0, _count)));
#pragma warning restore CA5351

        private void SendPart()
        {
            _uploadId ??= target
                .Send(token => target.Client.InitiateMultipartUploadAsync(target._bucket, key, token))
                .UploadId;
            UploadPartRequest part = new()
            {
                BucketName = target._bucket,
                Key = key,
                UploadId = _uploadId,
                PartNumber = _parts.Count + 1,
                InputStream = Body(),
                MD5Digest = Md5(),
                UseChunkEncoding = false,
            };
            _parts.Add(
                new PartETag(_parts.Count + 1, target.Send(token => target.Client.UploadPartAsync(part, token)).ETag)
            );
            _count = 0;
            if (_parts.Count % PartsPerSize == 0)
            {
                ArrayPool<byte>.Shared.Return(_buffer);
                _buffer = ArrayPool<byte>.Shared.Rent(2 * _buffer.Length);
            }
        }
    }

    /// <summary>
    /// Reads an object one range at a time, so that no connection stays open while the reader pauses.
    /// </summary>
    private sealed class S3Download : ChunkedFile
    {
        private readonly S3Target _target;
        private readonly GetObjectRequest _request;
        private readonly string? _etag;

        /// <summary>The range of the object that was downloaded last; null after disposal.</summary>
        private byte[]? _window = ArrayPool<byte>.Shared.Rent(WindowBytes);

        private (long Start, int Count) _loaded;

        public S3Download(S3Target target, string key, string? version)
        {
            _target = target;
            _request = new GetObjectRequest
            {
                BucketName = target._bucket,
                Key = key,
                VersionId = version,
            };
            try
            {
                // The length and the first bytes come from one response, so they belong together even if the object is
                // being replaced.
                using GetObjectResponse first = Get(start: 0, FirstWindowBytes);
                _etag = first.ETag;

                // Content-Range is "bytes FIRST-LAST/TOTAL".
                LengthBytes =
                    first.ContentRange?.Split('/') is [_, string total]
                    && long.TryParse(total, CultureInfo.InvariantCulture, out long bytes)
                        ? bytes
                        : first.ContentLength;
                Load(first, start: 0, (int)Math.Min(FirstWindowBytes, LengthBytes));
            }
            catch (BackupException empty)
                when (empty.InnerException
                        is AmazonS3Exception { StatusCode: HttpStatusCode.RequestedRangeNotSatisfiable }
                )
            {
                // An empty object has no first byte.
            }
            catch (BackupException)
            {
                Dispose();
                throw;
            }
        }

        public override void Dispose()
        {
            if (Interlocked.Exchange(ref _window, null) is { } window)
            {
                ArrayPool<byte>.Shared.Return(window);
            }
        }

        /// <summary>The bytes from an offset to the end of its window.</summary>
        protected override ReadOnlySpan<byte> Fetch(long offset)
        {
            if (offset < _loaded.Start || offset >= _loaded.Start + _loaded.Count)
            {
                long start = offset - (offset % WindowBytes);
                int count = (int)Math.Min(WindowBytes, LengthBytes - start);
                using GetObjectResponse response = Get(start, count);
                if (response.ETag != _etag)
                {
                    throw new BackupException(
                        BackupError.Unavailable,
                        $"S3 bucket {_target._bucket}: {_request.Key} was replaced during the read. Try again"
                    );
                }

                Load(response, start, count);
            }

            return _window.AsSpan((int)(offset - _loaded.Start).._loaded.Count);
        }

        private GetObjectResponse Get(long start, int count)
        {
            _request.ByteRange = new ByteRange(start, start + count - 1);
            return _target.Send(token => _target.Client.GetObjectAsync(_request, token));
        }

        private void Load(GetObjectResponse response, long start, int count)
        {
            // If the read fails, the window holds nothing valid.
            _loaded = default;
            _loaded = _target.Send(async token =>
            {
                await response.ResponseStream.ReadExactlyAsync(_window.AsMemory(0, count), token);
                return (start, count);
            });
        }
    }
}
