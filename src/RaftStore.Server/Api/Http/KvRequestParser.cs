using RaftStore.Contracts;
using RaftStore.Kv;
using RaftStore.Server.Middleware;

namespace RaftStore.Server.Api.Http;

/// <summary>Parses a request target into a <see cref="KvRequest"/>. Unknown parameters are refused: if they were ignored, the server would do something that
/// the client did not ask for.</summary>
internal static class KvRequestParser
{
    /// <summary>Parses key and query.</summary>
    /// <returns>Null if the request is valid.</returns>
    public static Problem? Parse(RequestTarget target, KvRequest into)
    {
        if (target.HasKey && ParsePathKey(target.EncodedKey, into) is { } badKey)
        {
            return badKey;
        }

        QueryReader query = new(target.Query);
        while (query.Next())
        {
            KvParameters parameter = KvParameterNames.Find(query.Name, out bool isBase64);
            if (parameter == KvParameters.None)
            {
                return QueryReader.Unknown(query.Name);
            }

            if ((into.Given & parameter) != 0)
            {
                return Invalid($"'{query.Name}' appears twice.");
            }

            into.Given |= parameter;
            Problem? problem = parameter is KvParameters.Key or KvParameters.Prefix or KvParameters.Start or KvParameters.End
                ? ParseBytes(parameter, query.Name, query.Value, isBase64, into)
                : ParsePlain(parameter, query, into);
            if (problem is not null)
            {
                return problem;
            }
        }

        return into.Given == KvParameters.None ? null : CheckCombination(into);
    }

    /// <summary>Refuses parameters that do not apply to this kind of request.</summary>
    /// <param name="what">The kind of request, for the message.</param>
    public static Problem? CheckAllowed(KvRequest request, KvParameters allowed, string what)
    {
        KvParameters excess = request.Given & ~allowed;
        return excess == KvParameters.None
            ? null
            : Invalid($"'{KvParameterNames.NameOf(excess & (KvParameters)(-(int)excess))}' does not apply to {what}.");
    }

    private static Problem? ParsePathKey(ReadOnlySpan<char> encoded, KvRequest into)
    {
        Span<byte> buffer = into.KeyBuffer(encoded.Length);
        KeyDecodeResult decoding = KeyCodec.DecodePercent(encoded, plusIsSpace: false, buffer, out int length);
        if (decoding == KeyDecodeResult.Done && length > 0 && buffer[..length].Contains((byte)0))
        {
            return new Problem(ProblemType.InvalidKey, "A key with a zero byte cannot be in the path. Use ?key64= with the key in base64url.");
        }

        return SetKey(decoding, length, "The key in the path", into);
    }

    private static Problem? SetKey(KeyDecodeResult decoding, int length, string what, KvRequest into)
    {
        if (decoding == KeyDecodeResult.Done && length > 0)
        {
            into.SetKeyLength(length);
            return null;
        }

        return new Problem(ProblemType.InvalidKey, decoding == KeyDecodeResult.Done
            ? $"{what} is empty. A key has 1 to {HardLimits.MaxKeyBytes} bytes." : $"{what} {Reason(decoding)}");
    }

    private static Problem? ParseBytes(KvParameters parameter, ReadOnlySpan<char> name, ReadOnlySpan<char> value, bool isBase64, KvRequest into)
    {
        if (parameter == KvParameters.Key)
        {
            if (into.HasKey)
            {
                return new Problem(ProblemType.InvalidKey, $"The key is both in the path and in '{name}'. Give it once.");
            }

            KeyDecodeResult keyDecoding = Decode(value, isBase64, into.KeyBuffer(value.Length), out int keyLength);
            return SetKey(keyDecoding, keyLength, $"'{name}'", into);
        }

        byte[] buffer = new byte[Math.Min(value.Length, HardLimits.MaxKeyBytes)];
        KeyDecodeResult decoding = Decode(value, isBase64, buffer, out int length);
        if (decoding != KeyDecodeResult.Done)
        {
            return Invalid($"'{name}' {Reason(decoding)}");
        }

        byte[] bytes = buffer.AsSpan(0, length).ToArray();
        switch (parameter)
        {
            case KvParameters.Prefix:
                into.Prefix = bytes;
                return null;
            case KvParameters.Start:
                into.Start = bytes;
                return null;
            default:
                into.End = bytes;
                return length > 0 ? null : Invalid($"'{name}' is empty, and no key comes before that. For no upper bound, leave it out.");
        }
    }

    private static KeyDecodeResult Decode(ReadOnlySpan<char> value, bool isBase64, Span<byte> target, out int length) =>
        isBase64 ? KeyCodec.DecodeBase64(value, target, out length) : KeyCodec.DecodePercent(value, plusIsSpace: true, target, out length);

    private static Problem? ParsePlain(KvParameters parameter, QueryReader query, KvRequest into)
    {
        switch (parameter)
        {
            case KvParameters.Limit:
                into.Limit = int.TryParse(query.Value, NumberStyles.None, CultureInfo.InvariantCulture, out int limit) ? limit : 0;
                return into.Limit is >= 1 and <= KvRequest.MaxLimit ? null : Invalid($"'limit' must be a whole number from 1 to {KvRequest.MaxLimit}.");
            case KvParameters.Cursor:
                into.Cursor = query.Value.ToString();
                return null;
            case KvParameters.Encoding:
                into.Utf8 = query.Value is "utf8";
                return query.Value is "utf8" or "base64" ? null : Invalid("'encoding' must be utf8 or base64.");
            case KvParameters.Consistency:
                into.Stale = query.Value is "stale";
                return query.Value is "stale" or "linearizable" ? null : Invalid("'consistency' must be linearizable or stale.");
            case KvParameters.Revision:
                into.Revision = long.TryParse(query.Value, NumberStyles.None, CultureInfo.InvariantCulture, out long revision) ? revision : null;
                return into.Revision is not null ? null : Invalid("'revision' must be a whole number.");
            case KvParameters.MinRevision:
                into.MinRevision = long.TryParse(query.Value, NumberStyles.None, CultureInfo.InvariantCulture, out long minRevision) ? minRevision : -1;
                return into.MinRevision >= 0 ? null : Invalid("'min_revision' must be a whole number.");
            case KvParameters.MaxStaleness:
                into.MaxStalenessMs = ApiDuration.TryParse(query.Value, out long maxStalenessMs) ? maxStalenessMs : null;
                return into.MaxStalenessMs is not null ? null : Invalid("'max_staleness' must be a whole number with ms, s, m or h.");
            case KvParameters.FromRevision:
                into.FromRevision = long.TryParse(query.Value, NumberStyles.None, CultureInfo.InvariantCulture, out long from) ? from : 0;
                return into.FromRevision > 0 ? null : Invalid("'from_revision' must be a whole number above 0.");
            case KvParameters.Filter:
                into.Filter = query.Value.ToString();
                return into.Filter is "put" or "delete" ? null : Invalid("'filter' must be put or delete, and selects the events to report.");
            case KvParameters.Progress:
                into.ProgressMs = ApiDuration.TryParse(query.Value, out long progressMs) ? progressMs : null;
                return into.ProgressMs is not null ? null : Invalid("'progress' must be a whole number with ms, s, m or h.");
            case KvParameters.Ttl:
                Problem? invalidTtl = TimeToLive.Parse(query.Value, ProblemType.InvalidParameter, out long ttlMs);
                into.Lease = LeaseBinding.WithTtl(ttlMs);
                return invalidTtl;
            case KvParameters.Lease:
                into.Lease = LeaseBinding.Of(
                    long.TryParse(query.Value, NumberStyles.AllowLeadingSign, CultureInfo.InvariantCulture, out long lease) ? lease : 0);
                return lease != 0 ? null : Invalid("'lease' must be the id of a lease, a whole number other than 0.");
            default:
                return ParseFlag(parameter, query, into);
        }
    }

    private static Problem? ParseFlag(KvParameters parameter, QueryReader query, KvRequest into)
    {
        if (query.HasValue && query.Value is not ("true" or "false"))
        {
            return Invalid($"'{query.Name}' must be true or false.");
        }

        bool on = !query.HasValue || query.Value is "true";
        switch (parameter)
        {
            case KvParameters.Reverse:
                into.Reverse = on;
                return null;
            case KvParameters.KeysOnly:
                into.KeysOnly = on;
                return null;
            case KvParameters.CountOnly:
                into.CountOnly = on;
                return null;
            case KvParameters.Previous:
                into.WantsPrevious = on;
                return null;
            default:
                throw new ArgumentOutOfRangeException(nameof(parameter), parameter, "Not a switch.");
        }
    }

    private static Problem? CheckCombination(KvRequest request)
    {
        if (request.HasKey && (request.Given & KvParameters.Bounds) != 0)
        {
            return Invalid("Give either a key or a range ('prefix', or 'start' and 'end'), not both.");
        }

        if ((request.Given & KvParameters.Prefix) != 0 && (request.Given & (KvParameters.Start | KvParameters.End)) != 0)
        {
            return Invalid("Give either 'prefix', or 'start' and 'end', not both.");
        }

        if ((request.Given & (KvParameters.Ttl | KvParameters.Lease)) == (KvParameters.Ttl | KvParameters.Lease))
        {
            return Invalid("Give either 'ttl' or 'lease', not both: a lease has its own time to live.");
        }

        if (request.CountOnly && request.Cursor is not null)
        {
            return Invalid("'count_only' counts the whole range, so it cannot be combined with 'cursor'.");
        }

        return request.MaxStalenessMs is not null && !request.Stale
            ? Invalid("'max_staleness' needs consistency=stale, because a linearizable read is never stale.")
            : null;
    }

    private static string Reason(KeyDecodeResult decoding) => decoding switch
    {
        KeyDecodeResult.BadPercent => "has a % without two hexadecimal digits after it. Write a percent sign as %25.",
        KeyDecodeResult.BadBase64 => "is not base64url: use letters, digits, - and _ (not + and /), with or without = at the end.",
        _ => $"is longer than {HardLimits.MaxKeyBytes} bytes.",
    };

    private static Problem Invalid(string detail) => new(ProblemType.InvalidParameter, detail);
}
