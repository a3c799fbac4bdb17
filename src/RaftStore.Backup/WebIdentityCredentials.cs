using Amazon.Runtime;
using Amazon.SecurityToken;
using Amazon.SecurityToken.Model;

namespace RaftStore.Backup;

/// <summary>
/// Temporary credentials that STS gives in exchange for a token, such as that of a Kubernetes service account.
/// </summary>
/// <remarks>
/// The SDK's own class for this finds its STS client by reflection, which fails in a native program. That client would
/// also ignore <c>AWS_CA_BUNDLE</c> and our timeout.
/// </remarks>
internal sealed class WebIdentityCredentials : RefreshingAWSCredentials
{
    private const string TokenVariable = "AWS_WEB_IDENTITY_TOKEN_FILE";

    private readonly AwsConnection _aws;

    // Credentials last at least 15 minutes, so they are used for 10 minutes or more before they are renewed.
    private WebIdentityCredentials(AwsConnection aws)
    {
        _aws = aws;
        PreemptExpiryTime = TimeSpan.FromMinutes(5);
    }

    /// <summary>
    /// Null unless the variables ask for a web identity. An access key takes precedence, as in the SDK.
    /// </summary>
    public static WebIdentityCredentials? Find(AwsConnection aws) =>
        aws.Variable(TokenVariable) is not null && aws.Variable("AWS_ACCESS_KEY_ID") is null
            ? new WebIdentityCredentials(aws)
            : null;

    protected override CredentialsRefreshState GenerateNewCredentials()
    {
        string role = _aws.Variable("AWS_ROLE_ARN")
            ?? throw new BackupException(BackupError.Unavailable, $"{TokenVariable} is set, so set AWS_ROLE_ARN too");
        return _aws.Send($"STS, for the role {role} and the token in {TokenVariable}", async cancellation =>
        {
            AmazonSecurityTokenServiceConfig config = _aws.Configure(
                new AmazonSecurityTokenServiceConfig(),
                _aws.Variable("AWS_ENDPOINT_URL_STS")
            );
            using AmazonSecurityTokenServiceClient sts = new(new AnonymousAWSCredentials(), config);

            // Read the file each time, because Kubernetes replaces the token before it expires.
            AssumeRoleWithWebIdentityRequest request = new()
            {
                RoleArn = role,
                RoleSessionName = _aws.Variable("AWS_ROLE_SESSION_NAME") ?? "raftstore",
                WebIdentityToken = (await File.ReadAllTextAsync(_aws.Variable(TokenVariable)!, cancellation)).Trim(),
            };
            Credentials given = (await sts.AssumeRoleWithWebIdentityAsync(request, cancellation)).Credentials;
            return new CredentialsRefreshState(
                new ImmutableCredentials(given.AccessKeyId, given.SecretAccessKey, given.SessionToken),
                given.Expiration!.Value.ToUniversalTime()
            );
        });
    }
}
