using System.Runtime.InteropServices;
using System.Security.Cryptography;

namespace RaftStore.Server.Connections;

/// <summary>
/// Sets two options of OpenSSL 3 that .NET does not expose (ADR 44). They affect every later TLS connection of the
/// process, so only the program applies them, and never an embedded server.
/// </summary>
/// <remarks>
/// Idle connections release their record buffers, and a server that asks for client certificates does not resume
/// sessions. .NET can turn off resumption too, but it then creates an <c>SSL_CTX</c> for each connection.
/// </remarks>
internal static unsafe partial class OpenSslDefaults
{
    private const string Library = "libssl.so.3";

    // From OpenSSL's crypto.h, ssl.h and opensslv.h.
    private const int ExIndexSslCtx = 1;
    private const int CtrlMode = 33;
    private const int ModeReleaseBuffers = 0x10;
    private const int VerifyNone = 0;
    private const int MajorVersionShift = 28;

    /// <summary>True if OpenSSL itself keeps sessions with client certificates from being resumed.</summary>
    public static bool AreApplied { get; private set; }

    /// <summary>
    /// Call this once, before the first TLS connection. It does nothing unless .NET uses OpenSSL 3 on Linux.
    /// </summary>
    public static void Apply() =>
        AreApplied =
            OperatingSystem.IsLinux()
            && SafeEvpPKeyHandle.OpenSslVersion >> MajorVersionShift == 3
            && AddConstructor(ExIndexSslCtx, number: 0, pointer: 0, &OnNewContext, onCopy: 0, onFree: 0) >= 0;

    [UnmanagedCallersOnly]
    private static void OnNewContext(nint context, nint item, nint data, int index, nint number, nint pointer)
    {
        _ = Control(context, CtrlMode, ModeReleaseBuffers, 0);
        SetNotResumable(context, &IsNotResumable);
    }

    [UnmanagedCallersOnly]
    private static int IsNotResumable(nint connection, int isForwardSecure) =>
        GetVerifyMode(connection) == VerifyNone ? 0 : 1;

    [LibraryImport(Library, EntryPoint = "CRYPTO_get_ex_new_index")]
    private static partial int AddConstructor(
        int kind,
        nint number,
        nint pointer,
        delegate* unmanaged<nint, nint, nint, int, nint, nint, void> onNew,
        nint onCopy,
        nint onFree
    );

    [LibraryImport(Library, EntryPoint = "SSL_CTX_ctrl")]
    private static partial nint Control(nint context, int command, nint number, nint pointer);

    [LibraryImport(Library, EntryPoint = "SSL_CTX_set_not_resumable_session_callback")]
    private static partial void SetNotResumable(nint context, delegate* unmanaged<nint, int, int> callback);

    [LibraryImport(Library, EntryPoint = "SSL_get_verify_mode")]
    private static partial int GetVerifyMode(nint connection);
}
