namespace RaftStore.Kvctl.Migration;

/// <summary>
/// Turns a document such as <c>appsettings.json</c> into keys: <c>{"Limits":{"Max":5}}</c> becomes <c>Limits/Max</c>.
/// RaftStore.Configuration reads from these keys the values that .NET's JSON provider reads from the file.
/// </summary>
internal static class NestedJsonReader
{
    public static void Read(SourceText text, SettingList settings) =>
        text.ReadJson(
            (ref reader) =>
            {
                if (reader.TokenType != JsonTokenType.StartObject)
                {
                    throw new InvalidDataException(
                        "is not a JSON object; for the output of consul kv export, use --format consul"
                    );
                }

                AddChildren(ref reader, "", settings);
                settings.RefuseDump();
            }
        );

    /// <returns>False if the object or array is empty.</returns>
    private static bool AddChildren(ref Utf8JsonReader reader, string section, SettingList settings)
    {
        int count = 0;
        for (; reader.Read() && reader.TokenType is not (JsonTokenType.EndObject or JsonTokenType.EndArray); count++)
        {
            bool hasName = reader.TokenType == JsonTokenType.PropertyName;
            string key = SettingList.KeyOf(section, hasName ? reader.GetString()! : $"{count}");
            if (hasName)
            {
                reader.Read();
            }

            if (
                reader.TokenType is not (JsonTokenType.StartObject or JsonTokenType.StartArray)
                || !AddChildren(ref reader, key, settings)
            )
            {
                settings.Add(key, ValueOf(ref reader));
            }
        }

        return count > 0;
    }

    /// <summary>
    /// As in .NET 11, an empty array is an empty string, a number keeps its digits, and true is "True".
    /// </summary>
    private static byte[]? ValueOf(ref Utf8JsonReader reader)
    {
        byte[] raw = reader.ValueSpan.ToArray();
        return reader.TokenType switch
        {
            JsonTokenType.Null or JsonTokenType.EndObject => null,
            JsonTokenType.EndArray => [],
            JsonTokenType.True or JsonTokenType.False => Encoding.UTF8.GetBytes($"{reader.GetBoolean()}"),
            _ => reader.ValueIsEscaped ? raw[..reader.CopyString(raw)] : raw,
        };
    }
}
