using System.Buffers.Binary;

namespace RaftStore.Server.Api.Etcd.Bolt;

/// <summary>Builds one level of a bucket's B+tree from keys in ascending order. Only one page is kept in memory. A full page is written to the file,
/// and its first key is added to the level above.</summary>
/// <remarks>A page has a 16-byte header per element, followed by the keys and values. An element's offset field holds the distance from the element's header to
/// its key.
/// <code>
/// leaf    u32 1 for a bucket, else 0 | u32 offset | u32 key's length | u32 value's length
/// branch  u32 offset | u32 key's length | u64 child's page
/// </code></remarks>
internal sealed class BoltTreeBuilder(BoltPageWriter pages, BoltTreeBuilder.BoltElementKind content)
{
    private const int ElementBytes = 16;

    private readonly List<BoltPageElement> _elements = [];
    private int _bytes;
    private BoltTreeBuilder? _above;

    /// <summary>What the elements on one level of the B+tree contain.</summary>
    internal enum BoltElementKind
    {
        /// <summary>Each element is a key and its value.</summary>
        Values,

        /// <summary>Each element is a named bucket, as in the file's root page.</summary>
        Buckets,

        /// <summary>Each element points to a child page, one level down in the B+tree.</summary>
        Pages,
    }

    /// <summary>Adds a key, which must sort after all keys added so far.</summary>
    public void Add(byte[] key, ReadOnlyMemory<byte> value) => Add(new BoltPageElement(key, value, Child: 0));

    /// <summary>Writes the last pages.</summary>
    /// <returns>The tree's root page.</returns>
    public long Complete()
    {
        if (_above is null)
        {
            return WritePage(_elements.Count);
        }

        PassUp(_elements.Count);
        return _above.Complete();
    }

    private void Add(BoltPageElement element)
    {
        // bbolt crashes when it deletes a key under a branch that has only one child. Carry the last child of a full branch page over to the next page, so that
        // no branch page has only one child.
        int count = content == BoltElementKind.Pages ? _elements.Count - 1 : _elements.Count;
        if (count > 0 && _bytes + element.Bytes > BoltPageWriter.BodyBytes)
        {
            PassUp(count);
        }

        _elements.Add(element);
        _bytes += element.Bytes;
    }

    private void PassUp(int count)
    {
        byte[] first = _elements[0].Key;
        _above ??= new BoltTreeBuilder(pages, BoltElementKind.Pages);
        _above.Add(new BoltPageElement(first, default, WritePage(count)));
    }

    /// <summary>Writes the first <paramref name="count"/> buffered elements as a page, and returns the page number.</summary>
    private long WritePage(int count)
    {
        int bytes = _elements.Take(count).Sum(element => element.Bytes);
        Span<byte> body = pages.Begin(content == BoltElementKind.Pages ? BoltPageWriter.Branch : BoltPageWriter.Leaf, count, bytes);
        int keyAt = count * ElementBytes;
        for (int i = 0; i < count; i++)
        {
            (byte[] key, ReadOnlyMemory<byte> value, long child) = _elements[i];
            Span<byte> head = body[(i * ElementBytes)..];
            if (content == BoltElementKind.Pages)
            {
                BinaryPrimitives.WriteInt64LittleEndian(head[8..], child);
            }
            else
            {
                BinaryPrimitives.WriteInt32LittleEndian(head, content == BoltElementKind.Buckets ? 1 : 0);
                BinaryPrimitives.WriteInt32LittleEndian(head[12..], value.Length);
                head = head[4..];
            }

            BinaryPrimitives.WriteInt32LittleEndian(head, keyAt - (i * ElementBytes));
            BinaryPrimitives.WriteInt32LittleEndian(head[4..], key.Length);
            key.CopyTo(body[keyAt..]);
            value.Span.CopyTo(body[(keyAt + key.Length)..]);
            keyAt += key.Length + value.Length;
        }

        _elements.RemoveRange(0, count);
        _bytes -= bytes;
        return pages.End();
    }

    private readonly record struct BoltPageElement(byte[] Key, ReadOnlyMemory<byte> Value, long Child)
    {
        public int Bytes => ElementBytes + Key.Length + Value.Length;
    }
}
