namespace RaftStore.Client;

/// <summary>
/// Idempotency keys that are used for only one call, by a client without a session. No earlier call can have applied
/// such a write, so a refusal of every attempt means "not applied".
/// </summary>
internal static class FreshKey
{
    private const string Prefix = "raftstore-one-call-";

    public static string Create() => Prefix + ClientRuntime.UniqueHex(32);

    public static bool Matches(string? key) => key?.StartsWith(Prefix, StringComparison.Ordinal) == true;
}
