using System.Net.Http.Headers;
using RaftStore.Kvctl.Terminal;

namespace RaftStore.Kvctl.Sessions;

/// <summary>The authentication options: <c>--user</c> and <c>--token-file</c>.</summary>
internal sealed class Credentials
{
    private const string PasswordVariable = "KVCTL_PASSWORD";
    private const string TokenVariable = "KVCTL_TOKEN";

    private readonly TextOption _user = new(
        "--user",
        "NAME",
        "Your user name. The password comes from KVCTL_PASSWORD, or from a prompt. See also kvctl login."
    );

    private readonly TextOption _tokenFile = new(
        "--token-file",
        "FILE",
        "A file with a bearer token or a JWT, or - for standard input. A long command follows the file when it is renewed. Default: KVCTL_TOKEN, else the "
            + "saved login unless --cert is given."
    );

    public void AddTo(RootCommand root) => root.AddRecursive(_user, _tokenFile);

    /// <summary>The file in <c>--token-file</c>; null without that option.</summary>
    /// <exception cref="UsageException">The file is empty or cannot be read, or <c>--user</c> is given too.</exception>
    public TokenFile? OpenTokenFile(ParseResult parsed, CommandIo io) =>
        parsed.GetValue(_tokenFile) switch
        {
            null => null,
            var path when parsed.GetValue(_user) is null => new TokenFile(io, path),
            _ => throw new UsageException("give either --user or --token-file"),
        };

    /// <summary>The <c>Authorization</c> header, unless there is a token file; null to send none.</summary>
    /// <param name="hasCertificate">
    /// Whether there is a client certificate. A certificate takes precedence over a saved login.
    /// </param>
    public AuthenticationHeaderValue? Read(
        ParseResult parsed,
        CommandIo io,
        IReadOnlyList<Uri> endpoints,
        bool hasCertificate
    )
    {
        if (parsed.GetValue(_user) is { } user)
        {
            string pair = $"{user}:{Password(io, $"Password of {user}: ")}";
            return new AuthenticationHeaderValue("Basic", Convert.ToBase64String(Encoding.UTF8.GetBytes(pair)));
        }

        string? token = io.Variable(TokenVariable)?.Trim()
            ?? (hasCertificate ? null : ContextFile.Read(io).TokenFor(endpoints));
        return token is null ? null : new AuthenticationHeaderValue("Bearer", token);
    }

    /// <summary>A password from <c>KVCTL_PASSWORD</c>, or from a prompt.</summary>
    /// <exception cref="UsageException">
    /// The password variable is not set, and there is no terminal to prompt on.
    /// </exception>
    public static string Password(CommandIo io, string prompt, string variable = PasswordVariable)
    {
        if (io.Variable(variable) is { } given)
        {
            return given;
        }

        if (io.ReadSecret is not { } read)
        {
            throw new UsageException($"there is no terminal to ask for the password: set {variable}");
        }

        io.Error.Write(prompt);
        string password = read();
        io.Error.WriteLine();
        return password.Length > 0 ? password : throw new UsageException("the password is empty");
    }
}
