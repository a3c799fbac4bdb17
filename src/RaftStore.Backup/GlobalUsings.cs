global using System.Globalization;
global using RaftStore.Raft;
global using RaftStore.Storage.Files;
global using RaftStore.Storage.Snapshots;
