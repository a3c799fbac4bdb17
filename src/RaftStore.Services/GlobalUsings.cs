global using RaftStore.Cluster.Hosting;
global using RaftStore.Cluster.Settings;
global using RaftStore.Kv.Auth;
global using RaftStore.Kv.Commands;
global using RaftStore.Kv.Locks;
global using RaftStore.Kv.Reads;
global using RaftStore.Kv.Tables;
global using RaftStore.Node.Supervision;
