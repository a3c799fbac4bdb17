using Amazon.Runtime;
using Amazon.Runtime.Credentials;
using Amazon.RuntimeDependencies;

namespace RaftStore.Backup;

/// <summary>Asks the SDK's usual sources for each request, so that rotated credentials are noticed.</summary>
internal sealed class DefaultCredentials(IClientConfig config) : AWSCredentials
{
    public override ImmutableCredentials GetCredentials() => Find().GetCredentials();

    public override Task<ImmutableCredentials> GetCredentialsAsync() => Find().GetCredentialsAsync();

    private AWSCredentials Find()
    {
        try
        {
            return DefaultAWSCredentialsIdentityResolver.GetCredentials(config);
        }
        catch (AmazonClientException failure) when (failure is not MissingRuntimeDependencyException)
        {
            // The SDK's message quotes a malformed line of the file, which may hold the secret.
            throw new AmazonClientException(
                "no credentials were found. Set AWS_ACCESS_KEY_ID and AWS_SECRET_ACCESS_KEY, or AWS_ROLE_ARN and "
                    + "AWS_WEB_IDENTITY_TOKEN_FILE, or check AWS_PROFILE and the syntax of its credentials file"
            );
        }
    }
}
