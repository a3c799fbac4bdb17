using System.Net;
using System.Net.Security;
using System.Net.Sockets;
using System.Security.Cryptography.X509Certificates;
using RaftStore.Client;
using RaftStore.Cluster.Settings;
using RaftStore.Kvctl.Sessions;
using RaftStore.Kvctl.Tests.Fakes;
using RaftStore.Testing;

namespace RaftStore.Kvctl.Tests.Sessions;

/// <summary>The PEM loader that kvctl shares with the client.</summary>
public sealed class TlsFilesTests : IDisposable
{
    private readonly TempDirectory _directory = new();

    public void Dispose() => _directory.Dispose();

    [Theory]
    [InlineData("root", "localhost", true)]
    [InlineData("intermediate", "localhost", true)]
    [InlineData("intermediate", "elsewhere", false)]
    [InlineData("sibling", "localhost", false)]
    [InlineData("namesake", "localhost", false)]
    public async Task CaFile_InKvctlAndInTheClient_TrustsOnlyWhatItsCaSigned(
        string trusted,
        string host,
        bool isAccepted
    )
    {
        using RaftStoreTestCertificates root = new("root"),
            intermediate = new("intermediate", root);
        using RaftStoreTestCertificates other = new(trusted == "namesake" ? "intermediate" : "sibling", root);
        string ca = (
            trusted switch
            {
                "root" => root,
                "intermediate" => intermediate,
                _ => other,
            }
        ).CaFile;
        TlsPaths server = intermediate.IssueFiles("server", host);
        var shown = SslStreamCertificateContext.Create(
            X509Certificate2.CreateFromPemFile(server.Certificate, server.Key),
            [X509CertificateLoader.LoadCertificateFromFile(intermediate.CaFile)],
            offline: true
        );
        SslClientAuthenticationOptions ofClient = null!;
        await using RaftStoreClient client = new(
            new RaftStoreClientOptions
            {
                Endpoints = [new("https://localhost:1")],
                CaFile = ca,
                ConfigureHandler = handler =>
                {
                    ofClient = handler.SslOptions;
                    return handler;
                },
            }
        );

        Assert.Equal(isAccepted, await AcceptsAsync(TlsFiles.Read("--cacert", ca)!, shown));
        Assert.Equal(isAccepted, await AcceptsAsync(ofClient, shown));
    }

    [Theory]
    [InlineData("--cacert DIR/missing", "--cacert 'DIR/missing' cannot be read: it does not exist")]
    [InlineData("--cacert DIR", "--cacert 'DIR' cannot be read: it is a directory")]
    [InlineData("--cacert DIR/empty", "--cacert 'DIR/empty' cannot be used: it holds no certificate")]
    [InlineData("--cert DIR/empty", "--cert and --key must be given together")]
    [InlineData("--key DIR/empty", "--cert and --key must be given together")]
    [InlineData("--cert DIR/missing --key DIR/empty", "--cert 'DIR/missing' cannot be read: it does not exist")]
    [InlineData("--cert DIR/empty --key DIR/missing", "--key 'DIR/missing' cannot be read: it does not exist")]
    [InlineData("--cert DIR/empty --key DIR/empty", "--cert 'DIR/empty' cannot be used: ")]
    public async Task File_Unusable_ExitsWith2AndNamesTheOption(string options, string message)
    {
        await File.WriteAllTextAsync(_directory.PathOf("empty"), "");

        Shell.Ran ran = await Shell.RunAsync(
            [new Uri("https://localhost:1")],
            ["get", "k", .. options.Split(' ').Select(Expand)]
        );

        Assert.Equal(2, ran.Code);
        Assert.StartsWith("kvctl: " + Expand(message), ran.Error);

        string Expand(string text) => text.Replace("DIR", _directory.FullName);
    }

    [Fact]
    public async Task TlsInit_CaKeyWithoutItsCertificate_IsNotReplaced()
    {
        await File.WriteAllTextAsync(_directory.PathOf("ca.key"), "the only copy");

        (await Shell.RunAsync(["tls", "init", _directory.FullName, "n1"])).AssertReports(2, "ca.crt");
        Assert.Equal("the only copy", await File.ReadAllTextAsync(_directory.PathOf("ca.key")));
    }

    /// <summary>Whether a handshake with a server at localhost succeeds.</summary>
    private static async Task<bool> AcceptsAsync(
        SslClientAuthenticationOptions options,
        SslStreamCertificateContext shown
    )
    {
        using TcpListener listener = Ports.Listen();
        using TcpClient near = new();
        await near.ConnectAsync((IPEndPoint)listener.LocalEndpoint);
        using TcpClient far = await listener.AcceptTcpClientAsync();
        await using SslStream client = new(near.GetStream()),
            server = new(far.GetStream());
        options.TargetHost = "localhost";

        Task serving = server.AuthenticateAsServerAsync(
            new SslServerAuthenticationOptions { ServerCertificateContext = shown }
        );
        Exception? refusal = await Record.ExceptionAsync(() => client.AuthenticateAsClientAsync(options));
        near.Close();
        await Record.ExceptionAsync(() => serving);
        return refusal is null;
    }
}
