using Microsoft.OpenApi;
using RaftStore.Kv;

namespace RaftStore.Server.Requests;

/// <summary>
/// A query parameter or request header: one row of the table <see cref="Parameters"/>. The row checks a value, words
/// the error, and describes the parameter to OpenAPI. A row holds no values: it reads them from the raw query, so a
/// request needs no object for its parameters.
/// </summary>
internal abstract class Parameter(string name, JsonSchemaType type, string description)
{
    /// <summary>The name in the query, or of the header.</summary>
    public string Name => name;

    /// <summary>The type in the OpenAPI document.</summary>
    public JsonSchemaType Type => type;

    /// <summary>The description in the OpenAPI document.</summary>
    public string Description => description;

    /// <summary>The allowed values; null if they are not listed.</summary>
    public string[]? Choices { get; init; }

    /// <summary>The smallest and the largest allowed number; null for other types.</summary>
    public (long Min, long Max)? Range { get; init; }

    /// <summary>True if a second value is refused, with the same error as a malformed one.</summary>
    public bool IsSingle { get; init; }

    /// <summary>
    /// Checks a query. Unknown parameters are refused: if they were ignored, the server would do something that the
    /// client did not ask for.
    /// </summary>
    /// <param name="known">
    /// At most 64 rows. <c>redirect</c> is always known, because <see cref="Middleware.LeaderRedirectMiddleware"/> has
    /// checked it.
    /// </param>
    /// <param name="refusesRepeats">True to refuse every repeated parameter. Otherwise the last value counts.</param>
    /// <returns>The error, or null.</returns>
    public static Problem? CheckQuery(RequestTarget target, ReadOnlySpan<Parameter> known, bool refusesRepeats = false)
    {
        // One bit for each known parameter.
        ulong seen = 0;
        for (QueryReader given = new(target.Query); given.Next(); )
        {
            int index = IndexOf(known, given.Name);
            if (index < 0)
            {
                if (Parameters.Redirect.IsNamed(given.Name))
                {
                    continue;
                }

                return Unknown(given.Name);
            }

            bool isRepeated = (seen & (1UL << index)) != 0;
            seen |= 1UL << index;
            Problem? problem =
                isRepeated && refusesRepeats
                    ? Invalid($"'{given.Name}' appears twice.")
                    : known[index].Check(target, given, isRepeated);
            if (problem is not null)
            {
                return problem;
            }
        }

        return null;
    }

    /// <summary>Finds the row for a name in a query.</summary>
    /// <returns>The row's index, or -1.</returns>
    public static int IndexOf(ReadOnlySpan<Parameter> rows, ReadOnlySpan<char> name)
    {
        for (int i = 0; i < rows.Length; i++)
        {
            if (rows[i].IsNamed(name))
            {
                return i;
            }
        }

        return -1;
    }

    /// <summary>The error for an unknown parameter.</summary>
    public static Problem Unknown(ReadOnlySpan<char> name)
    {
        const int MaxShownLength = 64;
        string shown = name.Length <= MaxShownLength ? name.ToString() : string.Concat(name[..MaxShownLength], "…");

        // Some endpoints have 'force'. On the others it counts as a missing feature, not as a misspelling.
        return shown == Parameters.Force.Name
            ? new Problem(
                ProblemType.NotSupported,
                $"This version does not support the parameter '{shown}' yet. Nothing was done."
            )
            : Invalid(
                $"'{shown}' is not a parameter of this request.{(ConsulRequests.HasParameter(name) ? " " + ConsulRequests.Explanation : "")}"
            );
    }

    /// <summary>An <c>invalid-parameter</c> error.</summary>
    public static Problem Invalid(string detail) => new(ProblemType.InvalidParameter, detail);

    /// <summary>True if a name in a query means this parameter.</summary>
    public virtual bool IsNamed(ReadOnlySpan<char> text) => text.SequenceEqual(name);

    /// <summary>True if the query has this parameter.</summary>
    public bool IsIn(RequestTarget target) => TryFind(target, out _);

    /// <summary>Finds the last occurrence of this parameter in the query.</summary>
    public bool TryFind(RequestTarget target, out QueryReader last)
    {
        bool isFound = false;
        last = default;
        for (QueryReader given = new(target.Query); given.Next(); )
        {
            if (IsNamed(given.Name))
            {
                last = given;
                isFound = true;
            }
        }

        return isFound;
    }

    /// <summary>Checks one occurrence of this parameter.</summary>
    /// <returns>The error, or null.</returns>
    public abstract Problem? Check(RequestTarget target, QueryReader given, bool isRepeated);
}

/// <summary>Parses the value of a parameter.</summary>
/// <returns>Null if the value is malformed.</returns>
internal delegate T? ParameterParser<T>(QueryReader given);

/// <summary>A flag, a number, a duration or a text.</summary>
/// <typeparam name="T">A nullable type.</typeparam>
/// <param name="complaint">Follows the parameter's name in the error for a malformed value.</param>
internal sealed class Parameter<T>(
    string name,
    JsonSchemaType type,
    string description,
    string complaint,
    ParameterParser<T> parse
) : Parameter(name, type, description)
{
    /// <summary>The error for a malformed value.</summary>
    public Problem Malformed => Invalid($"'{Name}' {complaint}");

    /// <summary>The value in a checked query; null if it is not given.</summary>
    public T? Of(RequestTarget target) => TryFind(target, out QueryReader given) ? parse(given) : default;

    /// <inheritdoc/>
    public override Problem? Check(RequestTarget target, QueryReader given, bool isRepeated)
    {
        if (isRepeated && IsSingle)
        {
            return Malformed;
        }

        bool isParsed = !EqualityComparer<T?>.Default.Equals(parse(given), default);
        return isParsed ? null : Malformed;
    }
}

/// <summary>
/// A key or a bound of a range: percent-encoded under its name, or in base64url under its name with <c>64</c> appended.
/// </summary>
internal sealed class BytesParameter(string name, string description)
    : Parameter(name, JsonSchemaType.String, description)
{
    /// <summary>The name of the base64url form.</summary>
    public string Base64Name { get; } = name + "64";

    /// <summary>True for a key, which must not also be in the path. Its errors are <c>invalid-key</c>.</summary>
    public bool IsKey { get; init; }

    /// <summary>Follows the parameter's name in the error for an empty value; null if the value may be empty.</summary>
    public string? IfEmpty { get; init; }

    /// <summary>Says what is wrong with decoded bytes, as the rest of a sentence about them.</summary>
    /// <returns>Null if they are valid.</returns>
    public string? Complaint(KeyDecodeResult decoding, int length) =>
        decoding switch
        {
            KeyDecodeResult.Done => length == 0 ? IfEmpty : null,
            KeyDecodeResult.BadPercent =>
                "has a % without two hexadecimal digits after it. Write a percent sign as %25.",
            KeyDecodeResult.BadBase64 =>
                "is not base64url: use letters, digits, - and _ (not + and /), with or without = at the end.",
            _ => $"is longer than {HardLimits.MaxKeyBytes} bytes.",
        };

    /// <summary>Decodes one occurrence of this parameter. The result is never longer than the encoded value.</summary>
    public KeyDecodeResult Decode(QueryReader given, Span<byte> buffer, out int length) =>
        given.Name.SequenceEqual(Base64Name)
            ? KeyCodec.DecodeBase64(given.Value, buffer, out length)
            : KeyCodec.DecodePercent(given.Value, plusIsSpace: true, buffer, out length);

    /// <summary>The value in a checked query; null if it is not given.</summary>
    public byte[]? Of(RequestTarget target)
    {
        if (!TryFind(target, out QueryReader given))
        {
            return null;
        }

        byte[] buffer = new byte[given.Value.Length];
        Decode(given, buffer, out int length);
        return length == buffer.Length ? buffer : buffer[..length];
    }

    /// <inheritdoc/>
    public override bool IsNamed(ReadOnlySpan<char> text) => base.IsNamed(text) || text.SequenceEqual(Base64Name);

    /// <inheritdoc/>
    public override Problem? Check(RequestTarget target, QueryReader given, bool isRepeated)
    {
        if (IsKey && target.HasKey)
        {
            return new Problem(
                ProblemType.InvalidKey,
                $"The key is both in the path and in '{given.Name}'. Give it once."
            );
        }

        byte[] rented = ArrayPool<byte>.Shared.Rent(given.Value.Length);
        Span<byte> buffer = rented.AsSpan(0, Math.Min(given.Value.Length, HardLimits.MaxKeyBytes));
        KeyDecodeResult decoding = Decode(given, buffer, out int length);
        string? complaint = Complaint(decoding, length);
        ArrayPool<byte>.Shared.Return(rented);
        return complaint is null
            ? null
            : new Problem(IsKey ? ProblemType.InvalidKey : ProblemType.InvalidParameter, $"'{given.Name}' {complaint}");
    }
}

/// <summary>A request header. The row only describes the header, and no name in a query matches it.</summary>
internal sealed class HeaderParameter(string name, JsonSchemaType type, string description)
    : Parameter(name, type, description)
{
    /// <inheritdoc/>
    public override bool IsNamed(ReadOnlySpan<char> text) => false;

    /// <inheritdoc/>
    public override Problem? Check(RequestTarget target, QueryReader given, bool isRepeated) => Unknown(given.Name);
}
