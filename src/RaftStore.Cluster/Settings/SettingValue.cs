namespace RaftStore.Cluster.Settings;

/// <summary>A setting as it was given.</summary>
/// <param name="Text">Its value.</param>
/// <param name="Source">Where it came from, for messages: the flag, the variable, or the key in the file.</param>
internal readonly record struct SettingValue(string Text, string Source);
