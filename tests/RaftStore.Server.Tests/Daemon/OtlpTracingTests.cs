using Microsoft.Extensions.Logging.Abstractions;
using RaftStore.Cluster.Settings;
using RaftStore.Server;

namespace RaftStore.Daemon.Tests;

public sealed class OtlpTracingTests
{
    [Theory]
    [InlineData(null, "", null)]
    [InlineData(null, "OTEL_EXPORTER_OTLP_ENDPOINT=http://c:4317 OTEL_TRACES_EXPORTER=none", null)]
    [InlineData(null, "OTEL_EXPORTER_OTLP_ENDPOINT=http://c:4317 OTEL_SDK_DISABLED=true", null)]
    [InlineData("http://c:4317", "OTEL_EXPORTER_OTLP_TRACES_ENDPOINT=http://other:1", "grpc http://c:4317/")]
    [InlineData("https://c/otlp/", "", "http/protobuf https://c/otlp/v1/traces")]
    [InlineData("http://c:9", "OTEL_EXPORTER_OTLP_PROTOCOL=grpc", "grpc http://c:9/")]
    [InlineData(null, "OTEL_EXPORTER_OTLP_ENDPOINT=http://c:4318", "http/protobuf http://c:4318/v1/traces")]
    [InlineData(
        null,
        "OTEL_EXPORTER_OTLP_ENDPOINT=http://other:1 OTEL_EXPORTER_OTLP_TRACES_ENDPOINT=http://c/in",
        "http/protobuf http://c/in"
    )]
    public void FindCollector_FlagAndVariables_GiveProtocolAndUrl(string? flag, string variables, string? expected) =>
        Assert.Equal(expected, Find(flag, variables) is { } collector ? $"{collector.Protocol} {collector.Url}" : null);

    [Theory]
    [InlineData("c:4317", "", "--otlp-endpoint 'c:4317' is not a collector's URL")]
    [InlineData(
        "http://c",
        "OTEL_EXPORTER_OTLP_PROTOCOL=http/json",
        "OTEL_EXPORTER_OTLP_PROTOCOL 'http/json' must be grpc or http/protobuf"
    )]
    public void FindCollector_InvalidValue_IsRefusedWithItsSource(string flag, string variables, string expected) =>
        Assert.StartsWith(expected, Assert.Throws<SettingsException>(() => Find(flag, variables)).Message);

    [Fact]
    public void Start_InvalidEndpointInTheEnvironment_LeavesTracingOff() =>
        Assert.Null(
            OtlpTracing.Start(
                new ServerSettings(new FlagSet()),
                name => name == "OTEL_EXPORTER_OTLP_ENDPOINT" ? "c:4317" : null,
                NullLoggerFactory.Instance
            )
        );

    [Fact]
    public void EmbeddedServer_WithAnEndpoint_IsRefused()
    {
        RaftStoreServerOptions options = new()
        {
            DataDirectory = "unused",
            Flags = { ["otlp-endpoint"] = "http://c:4317" },
        };

        Assert.Contains(
            "no effect on an embedded server",
            Assert.Throws<SettingsException>(options.ToSettings).Message
        );
    }

    private static OtlpTracing.CollectorEndpoint? Find(string? flag, string variables)
    {
        FlagSet flags = new();
        Assert.True(flag is null || flags.TrySet("otlp-endpoint", flag, "--otlp-endpoint"));
        Dictionary<string, string> environment = variables
            .Split(' ', StringSplitOptions.RemoveEmptyEntries)
            .Select(variable => variable.Split('='))
            .ToDictionary(pair => pair[0], pair => pair[1]);
        return OtlpTracing.FindCollector(new ServerSettings(flags), environment.GetValueOrDefault);
    }
}
