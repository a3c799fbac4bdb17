using System.Diagnostics.CodeAnalysis;
using System.Security.Cryptography;
using System.Text;
using System.Xml;
using System.Xml.Linq;
using Microsoft.AspNetCore.DataProtection.Repositories;
using RaftStore.Client;

namespace RaftStore.DataProtection;

/// <summary>
/// Keeps the Data Protection key ring in RaftStore. Stores each XML element under the key
/// <c>PREFIX + FRIENDLY_NAME + "." + HASH</c>. The content hash distinguishes elements with the same name. Storing an
/// element twice writes the same key, which matters because a duplicate element would break the whole key ring.
/// </summary>
[SuppressMessage(
    "Usage",
    "VSTHRD002",
    Justification = "The interface is synchronous, and the client never uses the caller's synchronization context."
)]
internal sealed class RaftStoreXmlRepository(IRaftStoreClient client, string prefix) : IDeletableXmlRepository
{
    /// <summary>
    /// The maximum length of an element's friendly name; longer names are truncated. The names that Data Protection
    /// generates have about 50 characters.
    /// </summary>
    private const int MaxNameLength = 100;

    private const int HashBytes = 16;

    public IReadOnlyCollection<XElement> GetAllElements() => [.. List().Select(Parse)];

    public void StoreElement(XElement element, string friendlyName)
    {
        ArgumentNullException.ThrowIfNull(element);
        byte[] xml = Serialize(element);
        string name = string.Concat(
            (friendlyName ?? "").Take(MaxNameLength).Select(letter => char.IsAsciiLetterOrDigit(letter) ? letter : '-')
        );
        client
            .PutAsync($"{prefix}{name}.{Convert.ToHexString(SHA256.HashData(xml), 0, HashBytes)}", xml)
            .GetAwaiter()
            .GetResult();
    }

    /// <summary>Takes the lock that instances hold while they first load the key ring.</summary>
    public async Task<ILockHandle?> TryLockAsync(TimeSpan wait, CancellationToken cancellationToken)
    {
        // Read first, to fail if the store is down. A lock request would keep waiting during an outage.
        await client.GetRevisionAsync(cancellationToken).ConfigureAwait(false);
        return await client.Locks.TryAcquireAsync($"{prefix}lock", wait, cancellationToken).ConfigureAwait(false);
    }

    /// <summary>The keys directly below the prefix. Deeper keys, such as those of the lock, are not elements.</summary>
    private IEnumerable<StoreEntry> List() =>
        client
            .ListAsync(prefix)
            .GetAwaiter()
            .GetResult()
            .Entries.Where(entry => entry.Key.ToString().IndexOf('/', prefix.Length) < 0);

    private static byte[] Serialize(XElement element)
    {
        // Unlike XElement.ToString, this writer keeps carriage returns in text, such as the reason for a revocation.
        StringBuilder xml = new();
        using (
            XmlWriter writer = XmlWriter.Create(
                xml,
                new XmlWriterSettings { OmitXmlDeclaration = true, NewLineHandling = NewLineHandling.Entitize }
            )
        )
        {
            element.WriteTo(writer);
        }

        return Encoding.UTF8.GetBytes(xml.ToString());
    }

    /// <summary>A damaged element is not skipped, because it may be a revocation.</summary>
    private static XElement Parse(StoreEntry entry)
    {
        try
        {
            // Unlike XElement.Parse, this reader refuses DTDs and keeps whitespace.
            using XmlReader reader = XmlReader.Create(new MemoryStream(entry.Value.ToArray()));
            return XElement.Load(reader);
        }
        catch (XmlException e)
        {
            throw new InvalidOperationException(
                $"The key '{entry.Key}' in the Data Protection key ring is not XML. Restore or delete it.",
                e
            );
        }
    }

    /// <summary>
    /// Deletes in the caller's order, and stops at the first failure. Deleting in the caller's order ensures that a
    /// revocation is never deleted before the revoked key.
    /// </summary>
    /// <returns>False if an element was changed meanwhile.</returns>
    /// <exception cref="RaftStoreException">A request failed.</exception>
    public bool DeleteElements(Action<IReadOnlyCollection<IDeletableElement>> chooseElements)
    {
        ArgumentNullException.ThrowIfNull(chooseElements);
        DeletableKeyElement[] candidates = [.. List().Select(entry => new DeletableKeyElement(entry))];
        chooseElements(candidates);

        // Stops at the first element that cannot be deleted.
        return candidates
            .Where(candidate => candidate.DeletionOrder is not null)
            .OrderBy(candidate => candidate.DeletionOrder)
            .All(candidate => TryDelete(candidate.Entry));
    }

    /// <returns>False if the entry was changed meanwhile.</returns>
    private bool TryDelete(StoreEntry entry)
    {
        DeleteOptions ifUnchanged = new() { Condition = WriteCondition.IfRevision(entry.ModRevision) };

        // Revision 0 means that another instance has deleted the element.
        return client.DeleteAsync(entry.Key, ifUnchanged).GetAwaiter().GetResult()
            is { Applied: true }
                or { CurrentModRevision: 0 };
    }

    private sealed class DeletableKeyElement(StoreEntry entry) : IDeletableElement
    {
        public StoreEntry Entry { get; } = entry;

        public XElement Element { get; } = Parse(entry);

        public int? DeletionOrder { get; set; }
    }
}
