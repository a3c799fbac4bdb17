using System.Net.Http.Json;
using Aspire.Hosting;
using Aspire.Hosting.ApplicationModel;
using Aspire.Hosting.Testing;
using Xunit;

namespace Sample.Tests;

/// <summary>Starts the whole application, with the real store, as the AppHost describes it.</summary>
public sealed class SampleTests : IDisposable
{
    private readonly DirectoryInfo _data = Directory.CreateTempSubdirectory("raftstore-sample-");
    private readonly CancellationTokenSource _deadline = new(TimeSpan.FromMinutes(5));

    private CancellationToken Deadline => _deadline.Token;

    public void Dispose()
    {
        _deadline.Dispose();
        _data.Delete(recursive: true);
    }

    [Fact]
    public async Task Application_WithANodeStopped_WorksAndKeepsItsData()
    {
        await using (DistributedApplication app = await StartAsync())
        {
            using HttpClient first = app.CreateHttpClient("web-1"),
                second = app.CreateHttpClient("web-2");
            await ExecuteAsync(app, "store-n1", KnownResourceCommands.StopCommand);
            await app.ResourceNotifications.WaitForResourceAsync(
                "store-n1",
                KnownResourceStates.TerminalStates,
                Deadline
            );

            // Live configuration: one instance writes it, and the other sees it.
            (await first.PutAsync("/greeting/Bonjour", null, Deadline)).EnsureSuccessStatusCode();
            await WaitForAsync(second, status => status.Greeting == "Bonjour");

            // The fenced lock: no ticket is sold twice.
            int[] tickets = await Task.WhenAll(
                Enumerable.Range(0, 20).Select(i => BuyTicketAsync(i % 2 == 0 ? first : second))
            );
            Assert.Equal(Enumerable.Range(1, 20), tickets.Order());

            // The leader-elected job: it moves when its instance stops.
            string leader = (await WaitForAsync(first, status => status.JobRunsOn is not null)).JobRunsOn!;
            await ExecuteAsync(app, leader, KnownResourceCommands.StopCommand);
            await WaitForAsync(leader == "web-1" ? second : first, status => status.JobRunsOn == status.Instance);

            await ExecuteAsync(app, "store-n1", KnownResourceCommands.StartCommand);
            await app.ResourceNotifications.WaitForResourceHealthyAsync(
                "store-n1",
                WaitBehavior.WaitOnResourceUnavailable,
                Deadline
            );
        }

        await using DistributedApplication restarted = await StartAsync();
        using HttpClient web = restarted.CreateHttpClient("web-1");
        Assert.Equal(21, await BuyTicketAsync(web));
    }

    private async Task<DistributedApplication> StartAsync()
    {
        var builder = await DistributedApplicationTestingBuilder.CreateAsync<Projects.Sample_AppHost>(Deadline);
        builder
            .CreateResourceBuilder<RaftStore.Aspire.Hosting.RaftStoreResource>("store")
            .WithDataDirectory(_data.FullName);
        DistributedApplication app = await builder.BuildAsync(Deadline);
        try
        {
            await app.StartAsync(Deadline);
            await app.ResourceNotifications.WaitForResourceHealthyAsync("web-1", Deadline);
            await app.ResourceNotifications.WaitForResourceHealthyAsync("web-2", Deadline);
            return app;
        }
        catch
        {
            await app.DisposeAsync();
            throw;
        }
    }

    private async Task ExecuteAsync(DistributedApplication app, string resource, string command) =>
        Assert.True(
            (await app.ResourceCommands.ExecuteCommandAsync(resource, command, Deadline)).Success,
            $"{command} {resource} failed."
        );

    private async Task<int> BuyTicketAsync(HttpClient web)
    {
        using HttpResponseMessage response = await web.PostAsync("/tickets", null, Deadline);
        return await response.EnsureSuccessStatusCode().Content.ReadFromJsonAsync<int>(Deadline);
    }

    private async Task<Status> WaitForAsync(HttpClient web, Func<Status, bool> condition)
    {
        using PeriodicTimer timer = new(TimeSpan.FromMilliseconds(100));
        while (true)
        {
            if (await web.GetFromJsonAsync<Status>("/", Deadline) is { } status && condition(status))
            {
                return status;
            }

            await timer.WaitForNextTickAsync(Deadline);
        }
    }

    private sealed record Status(string Instance, string Greeting, string? JobRunsOn);
}
