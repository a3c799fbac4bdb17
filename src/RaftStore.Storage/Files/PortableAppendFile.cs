namespace RaftStore.Storage.Files;

/// <summary>
/// Appends lines on systems other than Linux. It recognizes a replaced or truncated file by its length.
/// </summary>
internal sealed class PortableAppendFile : IAppendFile
{
    private readonly string _path;
    private readonly Stream _stream;

    public PortableAppendFile(string path)
    {
        _path = path;
        if (StandardStreams.IsOutput(path))
        {
            _stream = Console.OpenStandardOutput();
            return;
        }

        FileStreamOptions options = new()
        {
            Mode = FileMode.Append,
            Access = FileAccess.Write,
            Share = FileShare.ReadWrite | FileShare.Delete,
            BufferSize = 0,
        };
        if (!OperatingSystem.IsWindows())
        {
            options.UnixCreateMode = UnixFileMode.UserRead | UnixFileMode.UserWrite;
        }

        _stream = new FileStream(path, options);
    }

    public bool IsAtPath =>
        !_stream.CanSeek || (new FileInfo(_path) is { Exists: true } file && file.Length == _stream.Position);

    public long LengthBytes => _stream.CanSeek ? _stream.Length : 0;

    public void Append(ReadOnlySpan<byte> lines)
    {
        long before = LengthBytes;
        try
        {
#pragma warning disable CA2002 // The console's writers hold this lock for a whole message.
            lock (_stream is FileStream ? _stream : (object)Console.Out)
#pragma warning restore CA2002
            {
                _stream.Write(lines);
            }
        }
        catch (IOException) when (_stream.CanSeek)
        {
            _stream.SetLength(before);
            throw;
        }
    }

    public void Check() => _stream.Write([]);

    public void Dispose() => _stream.Dispose();
}
