using System.Text.Json.Serialization;
using RaftStore.Kvctl.Keys;

namespace RaftStore.Kvctl.Migration;

/// <param name="Unchanged">Null if the file was not compared with the store.</param>
/// <param name="Revision">The last revision that the import made; null if it wrote nothing.</param>
internal sealed record ImportOutput(long Imported, long Deleted, long? Unchanged, bool Atomic, long? Revision)
{
    /// <summary>Only for a dry run.</summary>
    public IEnumerable<ImportChangeOutput>? Changes { get; init; }
}

/// <summary>A side is null if the key does not exist there, as in <c>kvctl diff</c>.</summary>
internal sealed record ImportChangeOutput(PairOutput? Before, PairOutput? After);

internal sealed record EtcdImportOutput(long Keys, long Leases, long Changes, long Different, bool StillWritten, AccountImportOutput? Accounts);

/// <param name="Users">How many users were created.</param>
/// <param name="PasswordsToSet">The new users whose passwords etcd did not reveal.</param>
/// <param name="PasswordsToCheck">The users that the target already had, perhaps from an earlier import.</param>
/// <param name="Problems">What was left out, and why.</param>
/// <param name="Outdated">True if the source changed or deleted an account after it was copied, so that the target may allow more.</param>
internal sealed record AccountImportOutput(
    int Users, int Roles, IReadOnlyList<string> PasswordsToSet, IReadOnlyList<string> PasswordsToCheck, IReadOnlyList<string> Problems, bool Outdated);

[JsonSourceGenerationOptions(PropertyNamingPolicy = JsonKnownNamingPolicy.CamelCase, DefaultIgnoreCondition = JsonIgnoreCondition.WhenWritingNull)]
[JsonSerializable(typeof(ImportOutput))]
[JsonSerializable(typeof(EtcdImportOutput))]
internal sealed partial class MigrationJson : JsonSerializerContext;
