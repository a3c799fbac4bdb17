using RaftStore.Verification.Operations;

namespace RaftStore.Verification.Keys;

/// <summary>Converts operations into events on a single key.</summary>
internal static class KeyEvents
{
    /// <summary>Converts a single-key operation into an event; null if the operation proves nothing.</summary>
    /// <param name="contradiction">Describes a contradiction within the response; null if there is none.</param>
    public static KeyEvent? Of(Operation operation, RevisionLowerBound floor, out string? contradiction)
    {
        contradiction = null;
        if (
            operation.Outcome == OperationOutcome.NotApplied
            || (operation.Outcome == OperationOutcome.Unknown && !operation.IsWrite)
        )
        {
            return null;
        }

        KeyEvent blank = new()
        {
            Source = operation,
            From = operation.InvokedAt,
            Floor = floor,
        };
        if (operation.Outcome == OperationOutcome.Unknown)
        {
            return WithCondition(
                blank with
                {
                    Effect = EffectOf(operation),
                    Written = WrittenBy(operation),
                    IsCertain = false,
                }
            );
        }

        blank = blank with { To = operation.CompletedAt, Revision = operation.Revision };
        if (!operation.IsWrite)
        {
            return Read(blank, operation, operation.Value, operation.ModRevision);
        }

        if (operation.Changed)
        {
            KeyEvent done = WithCondition(blank with { Effect = EffectOf(operation), Written = WrittenBy(operation) });

            // A deletion that changed the store proves that the key existed.
            return operation.Kind == OperationKind.Delete && done.Requirement == RequiredKeyState.Any
                ? done with
                {
                    Requirement = RequiredKeyState.Present,
                }
                : done;
        }

        return Failed(blank, operation, out contradiction);
    }

    /// <summary>
    /// Converts a range operation into an event on one of its keys; null if the operation proves nothing about the key.
    /// </summary>
    /// <param name="item">The key's item in the response; null if the response did not include the key.</param>
    public static KeyEvent? OfRange(Operation operation, RangeReadItem? item, RevisionLowerBound floor)
    {
        bool isUnknown = operation.Outcome == OperationOutcome.Unknown;
        if (operation.Outcome == OperationOutcome.NotApplied || (isUnknown && operation.Kind == OperationKind.Range))
        {
            return null;
        }

        KeyEvent blank = new()
        {
            Source = operation,
            From = operation.InvokedAt,
            Floor = floor,
        };
        if (operation.Kind == OperationKind.Range)
        {
            return Read(
                blank with
                {
                    To = operation.CompletedAt,
                    Revision = operation.Revision,
                },
                operation,
                item?.Value,
                item?.ModRevision ?? 0
            );
        }

        // The response to a range deletion shows only whether any key was deleted, not which keys.
        if (isUnknown)
        {
            return blank with { Effect = KeyWriteEffect.Delete, IsCertain = false };
        }

        KeyEvent completed = blank with { To = operation.CompletedAt, Revision = operation.Revision };
        if (operation.Changed)
        {
            return completed with { Effect = KeyWriteEffect.Delete };
        }

        return completed with
        {
            Requirement = RequiredKeyState.Absent,
        };
    }

    private static KeyEvent Read(KeyEvent blank, Operation operation, string? value, long modRevision)
    {
        bool isPast = operation.AtRevision >= 0;
        return blank with
        {
            Requirement = value is null ? RequiredKeyState.Absent : RequiredKeyState.Value,
            Seen = value,
            SeenRevision = value is null ? -1 : modRevision,
            Revision = isPast ? operation.AtRevision : blank.Revision,
            IsPast = isPast,
        };
    }

    private static KeyEvent WithCondition(KeyEvent blank) =>
        blank.Source.Condition switch
        {
            { IsAbsent: true } => blank with { Requirement = RequiredKeyState.Absent },
            { IsExists: true } => blank with { Requirement = RequiredKeyState.Present },
            { IsRevision: true } condition => blank with
            {
                Requirement = RequiredKeyState.Revision,
                SeenRevision = condition.Revision,
            },
            _ => blank,
        };

    /// <summary>Creates the event for a completed write that changed nothing.</summary>
    private static KeyEvent? Failed(KeyEvent blank, Operation operation, out string? contradiction)
    {
        Precondition condition = operation.Condition;

        // The key's revision in the response: 0 if the key is absent, and -1 if the response does not say.
        long current = operation.ModRevision;
        contradiction = null;
        if (condition.IsNone)
        {
            // Without a condition, only a deletion can change nothing, and it proves that the key was absent.
            contradiction =
                operation.Kind == OperationKind.Put
                    ? "an unconditional put was reported to have changed nothing"
                    : null;
            return blank with { Requirement = RequiredKeyState.Absent };
        }

        bool heldAfterAll =
            (condition.IsAbsent && current == 0)
            || (condition.IsExists && current > 0)
            || (condition.IsRevision && current == condition.Revision);
        if (heldAfterAll)
        {
            contradiction =
                current == 0
                    ? "the write was refused because the key exists, but the refusal says that it does not"
                    : $"the write was refused, although the refusal reports the state that the condition required (revision {current})";
            return null;
        }

        // The condition really failed. The reported revision says most about the key. Without one, all that is known is
        // the opposite of the condition.
        if (condition.IsExists || current == 0)
        {
            return blank with { Requirement = RequiredKeyState.Absent };
        }

        if (current > 0)
        {
            return blank with { Requirement = RequiredKeyState.Revision, SeenRevision = current };
        }

        if (condition.IsAbsent)
        {
            return blank with { Requirement = RequiredKeyState.Present };
        }

        return blank with
        {
            Requirement = RequiredKeyState.NotRevision,
            SeenRevision = condition.Revision,
        };
    }

    private static KeyWriteEffect EffectOf(Operation operation) =>
        operation.Kind == OperationKind.Put ? KeyWriteEffect.Write : KeyWriteEffect.Delete;

    private static string? WrittenBy(Operation operation) =>
        operation.Kind == OperationKind.Put ? operation.Value : null;
}
