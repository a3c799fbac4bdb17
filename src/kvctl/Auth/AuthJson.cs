using System.Text.Json.Serialization;
using RaftStore.Contracts;

namespace RaftStore.Kvctl.Auth;

internal sealed record LoginOutput(DateTimeOffset Expires);

/// <summary>Unlike the API, this omits a missing expiry and always writes seven decimal places.</summary>
internal sealed record TokenOutput(string Name, IReadOnlyList<string> Roles, string? Expires, string? Token);

[JsonSourceGenerationOptions(
    PropertyNamingPolicy = JsonKnownNamingPolicy.CamelCase,
    DefaultIgnoreCondition = JsonIgnoreCondition.WhenWritingNull
)]
[JsonSerializable(typeof(LoginOutput))]
[JsonSerializable(typeof(TokenOutput))]
internal sealed partial class AuthJson : JsonSerializerContext;

/// <summary>Unlike the API's serializers, this one refuses unknown fields.</summary>
[JsonSourceGenerationOptions(
    PropertyNamingPolicy = JsonKnownNamingPolicy.CamelCase,
    UnmappedMemberHandling = JsonUnmappedMemberHandling.Disallow,
    RespectRequiredConstructorParameters = true
)]
[JsonSerializable(typeof(AccessFile))]
internal sealed partial class AccessFileJson : JsonSerializerContext;
