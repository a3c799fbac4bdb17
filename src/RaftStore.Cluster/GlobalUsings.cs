global using RaftStore.Node.Bootstrap;
global using RaftStore.Node.Handshakes;
global using RaftStore.Node.Supervision;
global using RaftStore.Raft;
global using RaftStore.Raft.Membership;
