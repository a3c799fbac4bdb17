using System.Text;

namespace RaftStore.TestKit;

/// <summary>
/// Values that take their full length in the log, on the network and in the quota. The same length always gives the
/// same value.
/// </summary>
public static class Incompressible
{
    private const string Alphabet = "abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ0123456789";

    public static string Text(int length) => new Random(length).GetString(Alphabet, length);

    public static byte[] Bytes(long length) => Encoding.ASCII.GetBytes(Text((int)length));
}
