using System.Collections.Immutable;
using RaftStore.Kv.Auth;

namespace RaftStore.Kv.Tables;

/// <summary>
/// The names of deleted users and tokens, so that their changes keep their authors. A version holds only its author's
/// number.
/// </summary>
internal sealed class FormerAccountTable : StateTable
{
    private FormerAccountsView _view = new(ImmutableSortedDictionary<long, AuthAccount>.Empty, 0);
    private long _storedBytes;

    /// <inheritdoc/>
    internal override long StoredBytes => _storedBytes;

    /// <summary>
    /// Keeps an account's name, without its secret and roles. A full table forgets the account that was created first.
    /// </summary>
    internal void Add(AuthAccount account)
    {
        if (!_view.Accounts.ContainsKey(account.Number))
        {
            Change(
                new AuthAccount(
                    account.Name,
                    account.IsToken,
                    account.Number,
                    Secret: "",
                    SecretRevision: 0,
                    ExpiresMs: 0,
                    Roles: []
                ),
                isAdded: true
            );
        }

        if (_view.Count > AuthView.MaxRecords)
        {
            Change(_view.Accounts.Values.First(), isAdded: false);
        }
    }

    /// <summary>Replaces the table's contents.</summary>
    internal void CopyFrom(FormerAccountTable other)
    {
        _view = other._view;
        _storedBytes = other._storedBytes;
    }

    internal override TableView Freeze() => _view;

    internal override bool TryRestore(ReadOnlySpan<byte> record)
    {
        if (AuthRecord.Read(record) is not AuthAccount account || _view.Accounts.ContainsKey(account.Number))
        {
            return false;
        }

        Add(account);
        return true;
    }

    private void Change(AuthAccount account, bool isAdded)
    {
        byte[] record = account.ToRecord();
        _storedBytes += (isAdded ? 1 : -1) * (TableView.RecordHeaderBytes + record.Length);
        _view = isAdded
            ? new FormerAccountsView(
                _view.Accounts.Add(account.Number, account),
                unchecked(_view.Hash + Hash128.Of(record))
            )
            : new FormerAccountsView(_view.Accounts.Remove(account.Number), unchecked(_view.Hash - Hash128.Of(record)));
    }
}

/// <summary>
/// The deleted accounts as of one applied index, by number. Each record is an <see cref="AuthAccount"/>.
/// </summary>
internal sealed class FormerAccountsView(ImmutableSortedDictionary<long, AuthAccount> accounts, UInt128 sum) : TableView
{
    internal ImmutableSortedDictionary<long, AuthAccount> Accounts => accounts;

    internal override uint Id => 11;

    internal override UInt128 Hash => sum;

    internal override long Count => accounts.Count;

    internal override IEnumerable<ReadOnlyMemory<byte>> Records() =>
        accounts.Values.Select(account => (ReadOnlyMemory<byte>)account.ToRecord());
}
