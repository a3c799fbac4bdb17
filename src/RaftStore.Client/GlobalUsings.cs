global using System.Globalization;
global using RaftStore.Contracts;
