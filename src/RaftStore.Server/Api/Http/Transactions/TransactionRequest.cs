using RaftStore.Kv.Commands.Transactions;

namespace RaftStore.Server.Api.Http.Transactions;

/// <summary>What an operation does. Its answer has the same name.</summary>
internal enum OperationKind
{
    /// <summary>Writes a key.</summary>
    Put,

    /// <summary>Deletes a key or a range.</summary>
    Delete,

    /// <summary>Reads a key or a range.</summary>
    Get,

    /// <summary>A nested transaction.</summary>
    Txn,
}

/// <summary>An operation as requested.</summary>
/// <param name="Kind">What it does.</param>
/// <param name="WantsPrevious">True if the answer should contain the items that it replaces.</param>
/// <param name="Nested">The nested transaction, if it is one.</param>
internal sealed record RequestedOperation(OperationKind Kind, bool WantsPrevious, TransactionRequest? Nested = null);

/// <summary>A transaction as requested. The store's answer lists the operations of one branch in order; their names are here.</summary>
/// <param name="Transaction">The transaction for the store.</param>
/// <param name="Success">The operations if all comparisons hold.</param>
/// <param name="Failure">The operations if not.</param>
internal sealed record TransactionRequest(
    KvTransaction Transaction, IReadOnlyList<RequestedOperation> Success, IReadOnlyList<RequestedOperation> Failure);
