using Microsoft.Extensions.Hosting;
using Orleans.Storage;
using RaftStore.Orleans.Tests.Contracts;
using StackExchange.Redis;

namespace RaftStore.Orleans.Tests;

// The contracts also run against Orleans' own Redis providers, which checks the tests. Each overridden property states
// where Redis differs.
[Trait("Category", "Extended")]
public sealed class RedisMembershipTableTests(Stores stores) : MembershipTableContract
{
    protected override async Task<Action<ISiloBuilder>> SiloAsync()
    {
        string redis = await stores.RedisAsync();
        return silo => silo.UseRedisClustering(redis);
    }

    protected override async Task<Action<IClientBuilder>> ClientAsync()
    {
        string redis = await stores.RedisAsync();
        return client => client.UseRedisClustering(redis);
    }
}

[Trait("Category", "Extended")]
public sealed class RedisReminderTableTests(Stores stores) : ReminderTableContract
{
    protected override bool KeepsEveryGrainId => false;

    protected override async Task<Action<ISiloBuilder>> SiloAsync()
    {
        string redis = await stores.RedisAsync();
        return silo =>
            silo.UseRedisReminderService(options => options.ConfigurationOptions = ConfigurationOptions.Parse(redis));
    }
}

[Trait("Category", "Extended")]
public sealed class RedisGrainStorageTests(Stores stores) : GrainStorageContract
{
    protected override bool KeepsSlashesApart => false;

    protected override bool KeepsEmptyState => false;

    protected override async Task<Action<ISiloBuilder>> SiloAsync(IGrainStorageSerializer? serializer)
    {
        string redis = await stores.RedisAsync();
        return silo =>
            silo.AddRedisGrainStorageAsDefault(options =>
            {
                options.ConfigurationOptions = ConfigurationOptions.Parse(redis);
                options.GrainStorageSerializer = serializer!;
            });
    }
}
