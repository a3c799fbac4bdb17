using Microsoft.Extensions.Primitives;
using RaftStore.Contracts;

namespace RaftStore.Server.Requests;

/// <summary>The value of <c>If-Match</c> or <c>If-None-Match</c>: a mod revision, or <c>*</c>.</summary>
/// <param name="IsGiven">False if the request does not have the header.</param>
/// <param name="IsAny">True for <c>*</c>.</param>
/// <param name="Revision">The tag's revision; 0 means that the key does not exist.</param>
internal readonly record struct EntityTag(bool IsGiven, bool IsAny, long Revision)
{
    /// <summary>
    /// True if the tag matches a key with the given mod revision. Pass a mod revision of 0 if the key does not exist.
    /// </summary>
    public bool Matches(long modRevision) => IsAny ? modRevision != 0 : modRevision == Revision;
}

/// <summary>Reads and writes entity tags: RFC 9110 §13, restricted to one strong tag or <c>*</c>.</summary>
internal static class EntityTags
{
    /// <summary>The <c>ETag</c> for a mod revision.</summary>
    public static string Format(long modRevision) => string.Create(CultureInfo.InvariantCulture, $"\"{modRevision}\"");

    /// <summary>Parses one header.</summary>
    /// <returns>The error, or null if the header is valid.</returns>
    public static Problem? TryParse(string header, StringValues values, out EntityTag tag)
    {
        tag = default;
        if (values.Count == 0)
        {
            return null;
        }

        if (values.Count == 1 && values[0] is { } text)
        {
            ReadOnlySpan<char> trimmed = text.AsSpan().Trim();
            if (trimmed is "*")
            {
                tag = new EntityTag(IsGiven: true, IsAny: true, Revision: 0);
                return null;
            }

            if (
                trimmed.Length > 2
                && trimmed[0] == '"'
                && trimmed[^1] == '"'
                && Digits.TryParse(trimmed[1..^1], out long revision)
            )
            {
                tag = new EntityTag(IsGiven: true, IsAny: false, revision);
                return null;
            }
        }

        return new Problem(
            ProblemType.InvalidCondition,
            $"{header} must be one mod revision in double quotes, such as \"5\", or *."
        );
    }

    /// <summary>Refuses a condition on a request that would ignore it.</summary>
    /// <param name="subject">What the request is about, such as "a range".</param>
    /// <returns>The error, or null.</returns>
    public static Problem? RefuseAny(IHeaderDictionary headers, string subject)
    {
        if (headers.IfMatch.Count == 0 && headers.IfNoneMatch.Count == 0)
        {
            return null;
        }

        return new Problem(
            ProblemType.InvalidCondition,
            $"If-Match and If-None-Match apply to one key, not to {subject}."
        );
    }

    /// <summary>Parses the <c>If-Match</c> and <c>If-None-Match</c> headers of a write.</summary>
    public static Problem? TryParseForWrite(IHeaderDictionary headers, out KvCondition condition)
    {
        condition = KvCondition.None;
        if (headers.IfMatch.Count == 0 && headers.IfNoneMatch.Count == 0)
        {
            return null;
        }

        if (TryParse("If-Match", headers.IfMatch, out EntityTag match) is { } badMatch)
        {
            return badMatch;
        }

        if (TryParse("If-None-Match", headers.IfNoneMatch, out EntityTag noneMatch) is { } badNoneMatch)
        {
            return badNoneMatch;
        }

        if (match.IsGiven && noneMatch.IsGiven)
        {
            return new Problem(
                ProblemType.InvalidCondition,
                "If-Match and If-None-Match contradict each other on a write. Use one."
            );
        }

        if (noneMatch.IsGiven && !noneMatch.IsAny)
        {
            return new Problem(
                ProblemType.InvalidCondition,
                "If-None-Match on a write must be *, which means: write only if the key does not exist."
            );
        }

        if (noneMatch.IsGiven)
        {
            condition = new KvCondition(KvConditionKind.NotExists, 0);
            return null;
        }

        condition = match.IsAny
            ? new KvCondition(KvConditionKind.Exists, 0)
            : new KvCondition(KvConditionKind.ModRevisionIs, match.Revision);
        return null;
    }
}
