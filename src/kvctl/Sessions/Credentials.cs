using System.Net.Http.Headers;
using RaftStore.Kvctl.Terminal;
using RaftStore.Storage.Files;

namespace RaftStore.Kvctl.Sessions;

/// <summary>The authentication options: <c>--user</c> and <c>--token-file</c>.</summary>
internal sealed class Credentials
{
    private const string PasswordVariable = "KVCTL_PASSWORD";
    private const string TokenVariable = "KVCTL_TOKEN";

    private readonly TextOption _user = new("--user", "NAME",
        "Your user name. The password comes from KVCTL_PASSWORD, or from a prompt. See also kvctl login.");

    private readonly TextOption _tokenFile = new("--token-file", "FILE",
        "A file with a bearer token, or - for standard input. Default: KVCTL_TOKEN, else the saved login unless --cert is given.");

    public void AddTo(RootCommand root) => root.AddRecursive(_user, _tokenFile);

    /// <summary>The <c>Authorization</c> header; null to send none.</summary>
    /// <param name="hasCertificate">Whether there is a client certificate. A certificate takes precedence over a saved login.</param>
    public AuthenticationHeaderValue? Read(ParseResult parsed, CommandIo io, IReadOnlyList<Uri> endpoints, bool hasCertificate)
    {
        if (parsed.GetValue(_user) is { } user)
        {
            string pair = $"{user}:{Password(io, $"Password of {user}: ")}";
            return new AuthenticationHeaderValue("Basic", Convert.ToBase64String(Encoding.UTF8.GetBytes(pair)));
        }

        string? token = parsed.GetValue(_tokenFile) is { } path ? ReadToken(io, "--token-file", path)
            : io.Variable(TokenVariable) is { } given ? given.Trim()
            : hasCertificate ? null : ContextFile.Read(io).TokenFor(endpoints);
        return token is null ? null : new AuthenticationHeaderValue("Bearer", token);
    }

    /// <summary>A password from <c>KVCTL_PASSWORD</c>, or from a prompt.</summary>
    /// <exception cref="UsageException">The password variable is not set, and there is no terminal to prompt on.</exception>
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

    /// <summary>Reads a bearer token from a file, or from standard input for <c>-</c>.</summary>
    /// <param name="option">The option that names the file, for error messages.</param>
    /// <exception cref="UsageException">The file is empty, or cannot be read.</exception>
    public static string ReadToken(CommandIo io, string option, string path)
    {
        try
        {
            using StreamReader reader = StandardStreams.IsInput(path) ? new StreamReader(io.Input, leaveOpen: true) : File.OpenText(path);
            return reader.ReadToEnd().Trim() is { Length: > 0 } token ? token : throw new UsageException($"{option}: {path} is empty");
        }
        catch (Exception e) when (e is IOException or UnauthorizedAccessException)
        {
            throw new UsageException($"{option}: {FileErrors.Of(path, e)}");
        }
    }
}
