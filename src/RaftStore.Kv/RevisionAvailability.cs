namespace RaftStore.Kv;

/// <summary>Whether a revision can be read through a view.</summary>
public enum RevisionAvailability
{
    /// <summary>The revision is within the view's history.</summary>
    Readable,

    /// <summary>The revision is below the compacted revision.</summary>
    Compacted,

    /// <summary>The revision is above the view's revision.</summary>
    Future,
}
