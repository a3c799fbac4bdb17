namespace RaftStore.Kv.Commands;

/// <summary>Every kind of command that this build supports.</summary>
internal static class CommandRegistry
{
    private static readonly CommandKind?[] ByNumber = IndexByNumber([
        new CommandKind<PutCommand>(),
        new CommandKind<DeleteCommand>(),
        new CommandKind<DeleteRangeCommand>(),
        new CommandKind<CompactCommand>(),
        new CommandKind<SettingsCommand>(),
        new CommandKind<ReadRangeCommand>(),
        new CommandKind<TransactionCommand>(),
        new CommandKind<GrantLeaseCommand>(),
        new CommandKind<RenewLeasesCommand>(),
        new CommandKind<RevokeLeaseCommand>(),
        new CommandKind<ExpireLeasesCommand>(),
        new CommandKind<AcquireLockCommand>(),
        new CommandKind<LeaveLockCommand>(),
        new CommandKind<ReleaseLockCommand>(),
        new CommandKind<GuardedCommand>(),
        new CommandKind<ChangeAuthCommand>(),
        new CommandKind<LoginCommand>(),
        new CommandKind<UpgradeRulesCommand>(),
        new CommandKind<BumpRevisionCommand>(),
        new CommandKind<SetQuotaCommand>(),
        new CommandKind<SetClockCommand>(),
        new CommandKind<RevertCommand>(),
        new CommandKind<CheckpointLeasesCommand>(),
        new CommandKind<IncrementCommand>(),
        new CommandKind<SetRetentionCommand>(),
    ]);

    /// <summary>Validates a command. Returns the error, or null.</summary>
    internal static string? Check(ReadOnlySpan<byte> command)
    {
        if (command.Length < CommandLayout.StartBytes)
        {
            return $"{command.Length} bytes are too few for a command";
        }

        if (command[1] != CommandLayout.Format)
        {
            return $"format {command[1]} of command kind {command[0]} is not known to this version";
        }

        return Find(command) is { } kind
            ? kind.Check(command)
            : $"command kind {command[0]} is not known to this version";
    }

    /// <summary>The kind of a command; null if the command is empty or its kind is unknown to this build.</summary>
    internal static CommandKind? Find(ReadOnlySpan<byte> command) =>
        !command.IsEmpty && command[0] < ByNumber.Length ? ByNumber[command[0]] : null;

    private static CommandKind?[] IndexByNumber(CommandKind[] kinds)
    {
        CommandKind?[] byNumber = new CommandKind?[kinds.Max(kind => kind.Number) + 1];
        foreach (CommandKind kind in kinds)
        {
            KvInvariant.Check(
                kind.Number > 0 && byNumber[kind.Number] is null,
                "two command kinds have the same number, or one has no number"
            );
            byNumber[kind.Number] = kind;
        }

        return byNumber;
    }
}
