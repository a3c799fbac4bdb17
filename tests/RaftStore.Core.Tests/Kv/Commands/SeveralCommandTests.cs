using System.Collections;
using RaftStore.Kv.Auth;
using RaftStore.Kv.Commands;
using RaftStore.Kv.State;
using RaftStore.Kv.Tests.Support;

namespace RaftStore.Kv.Tests.Commands;

/// <summary>
/// A command that consists of others, as a transaction will. It shows that the interfaces of commands and entries are
/// sufficient.
/// </summary>
public sealed class SeveralCommandTests
{
    [Theory]
    [InlineData(1)]
    [InlineData(7)]
    [InlineData(int.MaxValue)]
    public void Operations_OfOneCommand_ShareRevision(int versionsAtOnce)
    {
        KvState state = new(KvLimits.Default);
        ApplyContext entry = new(state);
        ApplyWhole(
            entry,
            1,
            [.. Enumerable.Range(0, 20).Select(number => PutCommand.Encode(Bytes.Numbered("a", number), "1"u8))]
        );

        byte[][] operations =
        [
            PutCommand.Encode("b"u8, "2"u8),
            DeleteRangeCommand.Encode(Bytes.Range("a", "b")),
            PutCommand.Encode(Bytes.Numbered("a", 7), "3"u8, new KvCondition(KvConditionKind.Exists, 0)),
            DeleteCommand.Encode("c"u8),
        ];
        int calls = ApplyWhole(entry, 2, operations, versionsAtOnce);

        Assert.Equal(3, state.Revision);
        Assert.All(entry.Result.Parts.Append(entry.Result), result => Assert.Equal(3, result.Revision));
        Assert.Equal(
            [KvStatus.Done, KvStatus.Done, KvStatus.ConditionFailed, KvStatus.Done],
            entry.Result.Parts.Select(part => part.Status)
        );
        Assert.Equal([0, 20, 0, 0], entry.Result.Parts.Select(part => part.Deleted));
        Assert.Equal(1, state.Versions.Index.Root.LiveKeys);
        Assert.Equal(versionsAtOnce < int.MaxValue, calls > 1);
    }

    private static int ApplyWhole(
        ApplyContext entry,
        long index,
        byte[][] operations,
        int versionsAtOnce = int.MaxValue
    )
    {
        entry.Begin(index, 0);
        entry.Result = new CommandKind<SeveralCommand>().Apply(
            [SeveralCommand.Kind, .. operations.SelectMany(WithLength)],
            entry
        );
        int calls = 1;
        for (int maxVersions = versionsAtOnce; !entry.Continue(ref maxVersions); maxVersions = versionsAtOnce)
        {
            calls++;
        }

        entry.End();
        return calls;
    }

    private static byte[] WithLength(byte[] operation) => [(byte)operation.Length, .. operation];

    private readonly ref struct SeveralCommand(ReadOnlySpan<byte> operations) : ICommand<SeveralCommand>
    {
        internal const byte Kind = 200;

        private readonly ReadOnlySpan<byte> _operations = operations;

        static byte ICommand<SeveralCommand>.Kind => Kind;

        static string? ICommand<SeveralCommand>.Read(ReadOnlySpan<byte> bytes, out SeveralCommand command)
        {
            command = new SeveralCommand(bytes[1..]);
            return null;
        }

        bool ICommand<SeveralCommand>.IsAllowed(AccountPermissions permissions, KvState? state) => true;

        KvResult ICommand<SeveralCommand>.Apply(ApplyContext entry)
        {
            entry.ContinueWith(ApplyEach(entry, _operations.ToArray()));
            return default;
        }

        private static IEnumerator ApplyEach(ApplyContext entry, byte[] operations)
        {
            List<KvResult> parts = [];
            for (int at = 0; at < operations.Length; at += 1 + operations[at])
            {
                parts.Add(Apply(entry, operations.AsSpan(at + 1, operations[at])));
                yield return null;
            }

            entry.Result = entry.Unchanged(KvStatus.Done) with { Parts = parts };
        }

        private static KvResult Apply(ApplyContext entry, ReadOnlySpan<byte> operation)
        {
            Assert.Null(CommandRegistry.Check(operation));
            return CommandRegistry.Find(operation)!.Apply(operation, entry);
        }
    }
}
