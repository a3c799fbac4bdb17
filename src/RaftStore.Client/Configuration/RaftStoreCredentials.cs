using System.Text;

namespace RaftStore.Client;

/// <summary>A token, or a user's name and password. <see cref="object.ToString"/> shows neither.</summary>
public sealed class RaftStoreCredentials
{
    private RaftStoreCredentials(string authorization, string? user = null)
    {
        Authorization = authorization;
        User = user;
    }

    /// <summary>The user's name; null for a token.</summary>
    internal string? User { get; }

    /// <summary>The value of the Authorization header.</summary>
    internal string Authorization { get; }

    /// <summary>A machine token, the token of a login, or a platform's JWT.</summary>
    /// <exception cref="ArgumentException">The token is empty, or has characters other than visible ASCII.</exception>
    public static RaftStoreCredentials FromToken(string token) =>
        HeaderValueValidator.IsVisibleAscii(token)
            ? new($"Bearer {token}")
            : throw new ArgumentException(
                "Token must consist of visible ASCII characters, without spaces or line breaks."
            );

    /// <summary>
    /// A user's name and password. The name and password are sent with every request, so there is no login that could
    /// expire.
    /// </summary>
    /// <exception cref="ArgumentException">The name is empty or has a colon.</exception>
    public static RaftStoreCredentials FromPassword(string user, string password) =>
        !string.IsNullOrEmpty(user) && !user.Contains(':')
            ? new($"Basic {Convert.ToBase64String(Encoding.UTF8.GetBytes($"{user}:{password}"))}", user)
            : throw new ArgumentException("User must not be empty or contain a colon.");
}
