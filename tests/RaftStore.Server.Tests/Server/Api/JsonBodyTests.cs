using System.Text;
using RaftStore.Contracts;
using RaftStore.Server.Api.Http;
using RaftStore.Server.Api.Http.Auth;
using RaftStore.Server.Tests.Support;

namespace RaftStore.Server.Tests.Api;

public sealed class JsonBodyTests
{
    // A moment is sent as text.
    [Fact]
    public void Contracts_EveryRecord_HasASerializer() =>
        Assert.All(
            typeof(ApiJson)
                .Assembly.GetExportedTypes()
                .Where(type => !type.IsSubclassOf(typeof(Exception)))
                .Where(type => !type.IsAbstract && type != typeof(ApiJson) && type != typeof(Moment)),
            type => Assert.NotNull(ApiJson.Default.GetTypeInfo(type))
        );

    [Fact]
    public void ErrorTypes_EveryConstant_IsAnErrorOfTheServer() =>
        Assert.All(typeof(ErrorTypes).GetFields().Where(field => field.Name != nameof(ErrorTypes.Prefix)), field =>
            Assert.Contains(
                (string)field.GetValue(null)!,
                ProblemAssert.Types.Select(type => ErrorTypes.Prefix + type.Name)
            )
        );

    [Theory]
    [InlineData("null", "The body must be a JSON object.")]
    [InlineData("""{"admin":null}""", "'admin' must be a list.")]
    [InlineData("""{"Admin":[]}""", "The body cannot have 'Admin'. Use permissions, admin.")]
    [InlineData("""{"permissions":[{"key":"a"}]}""", "'access' is missing. Each item of 'permissions' needs access.")]
    [InlineData("""{"permissions":[{"key":"a","access":"read","access":"write"}]}""", "'access' appears twice.")]
    public void Parse_WrongShape_NamesTheField(string json, string detail) =>
        Assert.Equal(detail, JsonBody.Parse(Encoding.UTF8.GetBytes(json), out PutRoleRequest _)?.Detail);

    [Fact]
    public void Parse_InvalidUtf8_IsRefused()
    {
        byte[] json = [.. "{\"success\":[{\"get\":{\"key\":\""u8, 0xFF, .. "\"}}]}"u8];

        Assert.Contains("not valid UTF-8", JsonBody.Parse(json, out TransactionRequest _)?.Detail);
    }

    [Theory]
    [InlineData("""{"key":"a","access":"read"}""", true)]
    [InlineData("""{"prefix64":"_w","access":"write"}""", true)]
    [InlineData("""{"start":"a","end64":"_w","access":"readwrite"}""", true)]
    [InlineData("""{"key":"a","key64":"YQ","access":"read"}""", false)]
    [InlineData("""{"start":"a","end64":"!","access":"read"}""", false)]
    [InlineData("""{"start":"b","end":"a","access":"read"}""", false)]
    [InlineData("""{"key":"","access":"read"}""", false)]
    public void Role_Permission_IsShownAsGivenOrRefused(string permission, bool isValid)
    {
        Assert.Null(
            JsonBody.Parse(Encoding.UTF8.GetBytes($$"""{"permissions":[{{permission}}]}"""), out PutRoleRequest body)
        );

        Assert.Equal(isValid, AuthJson.Validate(body, "r", out Kv.Auth.AuthRole role) is null);
        Assert.Equal(isValid ? [permission] : [], AuthJson.ToRoleInfo(role).Permissions.Select(Format));
    }

    [Fact]
    public void Format_Member_HasReplacesOnlyAsALearner()
    {
        Assert.DoesNotContain("replaces", Format(new ClusterMember("1", "n1", "voter")));
        Assert.EndsWith(""","replaces":null}""", Format(new ClusterMember("1", "n1", "learner")));
    }

    [Fact]
    public void Format_Token_ExpiresInUtcOrNever()
    {
        Assert.Equal(
            """{"token":"t","expires":"1970-01-01T00:00:00Z"}""",
            Format(new NewTokenResponse("t", DateTimeOffset.UnixEpoch))
        );
        Assert.Equal("""{"name":"ci","token":"t","expires":null}""", Format(new NewTokenResponse("t", Name: "ci")));
    }

    private static string Format<T>(T body) => Encoding.UTF8.GetString(JsonBody.Format(body));
}
