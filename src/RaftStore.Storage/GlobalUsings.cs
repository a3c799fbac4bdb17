global using System.Buffers.Binary;
global using RaftStore.Raft;
global using RaftStore.Raft.Log;
