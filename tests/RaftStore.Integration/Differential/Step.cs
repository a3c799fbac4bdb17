using System.Text.Json;
using System.Text.Json.Serialization;

namespace RaftStore.Integration.Differential;

/// <summary>One call of a sequence.</summary>
/// <param name="Path">The method, by its path in the gateway.</param>
/// <param name="Request">
/// JSON with keys and values as text. <c>"@-2"</c> is a revision two below the store's current one, so that a step
/// keeps its meaning when earlier ones are left out.
/// </param>
/// <param name="User">Who sends it; null for nobody.</param>
internal sealed record Step(string Path, string Request, string? User)
{
    private static readonly JsonSerializerOptions WithoutDefaults = new()
    {
        DefaultIgnoreCondition = JsonIgnoreCondition.WhenWritingDefault,
    };

    public static Step Of(string path, object? request = null, string? user = null) =>
        new(path, JsonSerializer.Serialize(request ?? new { }, WithoutDefaults), user);

    public override string ToString() => $"{Path} {Request}{(User is null ? "" : $" as {User}")}";
}
