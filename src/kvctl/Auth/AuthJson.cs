using System.Text.Json.Serialization;

namespace RaftStore.Kvctl.Auth;

internal sealed record LoginOutput(DateTimeOffset Expires);

/// <summary>Unlike the API, this omits a missing expiry and always writes seven decimal places.</summary>
internal sealed record TokenOutput(string Name, IReadOnlyList<string> Roles, string? Expires, string? Token);

[JsonSourceGenerationOptions(PropertyNamingPolicy = JsonKnownNamingPolicy.CamelCase, DefaultIgnoreCondition = JsonIgnoreCondition.WhenWritingNull)]
[JsonSerializable(typeof(LoginOutput))]
[JsonSerializable(typeof(TokenOutput))]
internal sealed partial class AuthJson : JsonSerializerContext;
