using RaftStore.Kv.Archive;

namespace RaftStore.TestKit;

public static class ReplayTargets
{
    extension(ReplayTarget)
    {
        /// <summary>After all changes.</summary>
        public static ReplayTarget End => ReplayTarget.AtRevision(long.MaxValue);
    }
}
