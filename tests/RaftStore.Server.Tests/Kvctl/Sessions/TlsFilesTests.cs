using System.Net;
using System.Net.Security;
using System.Net.Sockets;
using System.Security.Cryptography;
using System.Security.Cryptography.X509Certificates;
using RaftStore.Client;
using RaftStore.Kvctl.Sessions;
using RaftStore.Kvctl.Tests.Fakes;

namespace RaftStore.Kvctl.Tests.Sessions;

/// <summary>The PEM loader that kvctl shares with the client.</summary>
public sealed class TlsFilesTests : IDisposable
{
    private static readonly DateTimeOffset Now = DateTimeOffset.UtcNow;

    private readonly DirectoryInfo _directory = Directory.CreateTempSubdirectory("raftstore-tls-");

    public void Dispose() => _directory.Delete(recursive: true);

    [Theory]
    [InlineData("root", "localhost", true)]
    [InlineData("intermediate", "localhost", true)]
    [InlineData("intermediate", "elsewhere", false)]
    [InlineData("sibling", "localhost", false)]
    [InlineData("namesake", "localhost", false)]
    public async Task CaFile_InKvctlAndInTheClient_TrustsOnlyWhatItsCaSigned(string trusted, string host, bool isAccepted)
    {
        using X509Certificate2 root = Issue("root", issuer: null), intermediate = Issue("intermediate", root), server = Issue(host, intermediate, isCa: false);
        using X509Certificate2 other = Issue(trusted == "namesake" ? "intermediate" : "sibling", root);
        string ca = Write("ca.pem", (trusted switch { "root" => root, "intermediate" => intermediate, _ => other }).ExportCertificatePem());
        var shown = SslStreamCertificateContext.Create(server, [intermediate], offline: true);
        SslClientAuthenticationOptions ofClient = null!;
        await using RaftStoreClient client = new(new RaftStoreClientOptions
        {
            Endpoints = [new("https://localhost:1")],
            CaFile = ca,
            ConfigureHandler = handler =>
            {
                ofClient = handler.SslOptions;
                return handler;
            },
        });

        Assert.Equal(isAccepted, await AcceptsAsync(TlsFiles.Read(("--cacert", "--cert", "--key"), ca, null, null)!, shown));
        Assert.Equal(isAccepted, await AcceptsAsync(ofClient, shown));
    }

    [Theory]
    [InlineData("--cacert DIR/missing", "--cacert 'DIR/missing' cannot be read: it does not exist")]
    [InlineData("--cacert DIR", "--cacert 'DIR' cannot be read: it is a directory")]
    [InlineData("--cacert DIR/empty", "--cacert 'DIR/empty' cannot be used: it holds no certificate")]
    [InlineData("--cert DIR/empty", "--cert and --key must be given together")]
    [InlineData("--key DIR/empty", "--cert and --key must be given together")]
    [InlineData("--cert DIR/missing --key DIR/empty", "--cert 'DIR/missing' cannot be read: it does not exist")]
    [InlineData("--cert DIR/empty --key DIR/empty", "--cert 'DIR/empty' cannot be used: ")]
    public async Task File_Unusable_ExitsWith2AndNamesTheOption(string options, string message)
    {
        Write("empty", "");

        Shell.Ran ran = await Shell.RunAsync([new Uri("https://localhost:1")], ["get", "k", .. options.Split(' ').Select(Expand)]);

        Assert.Equal(2, ran.Code);
        Assert.StartsWith("kvctl: " + Expand(message), ran.Error, StringComparison.Ordinal);

        string Expand(string text) => text.Replace("DIR", _directory.FullName, StringComparison.Ordinal);
    }

    private static X509Certificate2 Issue(string name, X509Certificate2? issuer, bool isCa = true)
    {
        using var key = ECDsa.Create(ECCurve.NamedCurves.nistP256);
        CertificateRequest request = new($"CN={name}", key, HashAlgorithmName.SHA256);
        SubjectAlternativeNameBuilder names = new();
        names.AddDnsName(name);
        request.CertificateExtensions.Add(names.Build());
        request.CertificateExtensions.Add(new X509BasicConstraintsExtension(isCa, false, 0, true));
        if (issuer is null)
        {
            return request.CreateSelfSigned(Now.AddDays(-1), Now.AddDays(1));
        }

        using X509Certificate2 signed = request.Create(issuer, Now.AddDays(-1), Now.AddDays(1), Guid.NewGuid().ToByteArray());
        return signed.CopyWithPrivateKey(key);
    }

    /// <summary>Whether a handshake with a server at localhost succeeds.</summary>
    private static async Task<bool> AcceptsAsync(SslClientAuthenticationOptions options, SslStreamCertificateContext shown)
    {
        using TcpListener listener = new(IPAddress.Loopback, 0);
        listener.Start();
        using TcpClient near = new();
        await near.ConnectAsync((IPEndPoint)listener.LocalEndpoint);
        using TcpClient far = await listener.AcceptTcpClientAsync();
        await using SslStream client = new(near.GetStream()), server = new(far.GetStream());
        options.TargetHost = "localhost";

        Task serving = server.AuthenticateAsServerAsync(new SslServerAuthenticationOptions { ServerCertificateContext = shown });
        Exception? refusal = await Record.ExceptionAsync(() => client.AuthenticateAsClientAsync(options));
        near.Close();
        await Record.ExceptionAsync(() => serving);
        return refusal is null;
    }

    private string Write(string name, string text)
    {
        string path = Path.Combine(_directory.FullName, name);
        File.WriteAllText(path, text);
        return path;
    }
}
