var builder = DistributedApplication.CreateBuilder(args);

var store = builder.AddRaftStore("store", nodeCount: 3);

for (int i = 1; i <= 2; i++)
{
    string name = $"web-{i}";
    builder
        .AddDotnetProject(name, "../Sample.Web")
        .WithHttpEndpoint(port: 5100 + i)
        .WithHttpHealthCheck("/health")
        .WithEnvironment("Instance", name)
        .WithReference(store)
        .WaitFor(store);
}

builder.Build().Run();
