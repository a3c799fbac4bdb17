using System.Text;

namespace RaftStore.Kvctl.Terminal;

/// <summary>Reads a line from the terminal without showing it.</summary>
internal static class SecretInput
{
    /// <summary>Reads until Enter. Backspace removes a character.</summary>
    public static string ReadLine()
    {
        StringBuilder typed = new();
        while (Console.ReadKey(intercept: true) is { Key: not ConsoleKey.Enter } key)
        {
            if (key.Key == ConsoleKey.Backspace)
            {
                typed.Length = Math.Max(0, typed.Length - 1);
            }
            else if (!char.IsControl(key.KeyChar))
            {
                typed.Append(key.KeyChar);
            }
        }

        return typed.ToString();
    }
}
