using RaftStore.Cluster.Diagnostics;
using RaftStore.Kvctl.Sessions;
using RaftStore.Kvctl.Terminal;

namespace RaftStore.Kvctl.Contexts;

/// <summary><c>kvctl context</c>: saves and selects named clusters, as in kubectl.</summary>
internal static class ContextCommand
{
    public static Command Create() =>
        new(
            "context",
            "Manages contexts, which are saved clusters. Without --endpoints or KVCTL_ENDPOINTS, kvctl uses the current one."
        )
        {
            CreateAdd(),
            CreateChange("use", "Sets the current context.", Use),
            CreateList(),
            CreateChange("remove", "Removes a context. The cluster itself is not changed.", Remove),
        };

    private static Command CreateAdd()
    {
        TextArgument name = Name();
        var command = new Command(
            "add",
            "Saves --endpoints as a context, with the cluster's id if it responds. The first context becomes the current one."
        )
        {
            name,
        };
        command.SetAction(isWrite: false, async (session, cancellationToken) =>
        {
            if (!session.HasExplicitEndpoints || session.IsContext)
            {
                throw new UsageException("the cluster's address is missing; add --endpoints URL,…");
            }

            ClusterSurvey view = await SessionSurveyor.TakeAsync(session, cancellationToken);
            if (view.ForeignNodes.Count > 0)
            {
                throw new UsageException(
                    $"{view.ForeignNodes[0].Address} belongs to another cluster, {view.ForeignNodes[0].ClusterId}; nothing was saved"
                );
            }

            string added = name.GetValue(session);
            ContextFile file = ContextFile.Read(session.Io);
            string endpoints = string.Join(
                ',',
                session.Endpoints.Select(endpoint => endpoint.GetLeftPart(UriPartial.Authority))
            );
            string? caFile = session.CaFile is { } path ? Path.GetFullPath(path) : null;
            file.Set(added, new SavedContext(endpoints, view.ClusterId, caFile));
            file.Current ??= added;
            file.Save();
            session.Note(
                view.ClusterId is { } id
                    ? $"saved {added}: cluster {id}"
                    : $"saved {added} without the cluster's id, because no node responded; add it again later to save the id"
            );
            return ExitCode.Ok;
        });
        return command;
    }

    private static Command CreateList()
    {
        var command = new Command("list", "Lists the contexts.");
        command.SetAction(isWrite: false, (session, _) =>
        {
            ContextFile file = ContextFile.Read(session.Io);
            if (session.IsJson)
            {
                session.Print(
                    Json.Line(
                        new(file.Current, file.Names.ToDictionary(name => name, file.Get)),
                        ContextJson.Default.ContextListOutput
                    )
                );
            }
            else if (file.Names.Count == 0)
            {
                session.Note("no cluster is saved; save one with kvctl context add NAME --endpoints URL,…");
            }
            else
            {
                TablePrinter.Print(
                    session.Io,
                    ["name", "in use", "cluster", "endpoints"],
                    file.Names.Select(name =>
                        new[]
                        {
                            name,
                            name == file.Current ? "yes" : "",
                            file.Get(name).ClusterId ?? "any",
                            file.Get(name).Endpoints.Replace(",", ", "),
                        }
                    )
                );
            }

            return Task.FromResult(ExitCode.Ok);
        });
        return command;
    }

    /// <summary>
    /// Creates a command that changes one context. The command prints the message that the <paramref name="change"/>
    /// callback returns.
    /// </summary>
    private static Command CreateChange(string verb, string description, Func<ContextFile, string, string> change)
    {
        TextArgument name = Name();
        var command = new Command(verb, description) { name };
        command.SetAction(isWrite: false, (session, _) =>
        {
            ContextFile file = ContextFile.Read(session.Io);
            string done = change(file, name.GetValue(session));
            file.Save();
            session.Note(done);
            if (file.Current is not null && session.Io.Environment("KVCTL_ENDPOINTS") is { Length: > 0 })
            {
                session.Note(
                    "KVCTL_ENDPOINTS is set and takes precedence: unset it, or name the cluster with --context"
                );
            }

            return Task.FromResult(ExitCode.Ok);
        });
        return command;
    }

    private static string Use(ContextFile file, string name)
    {
        SavedContext context = file.Get(name);
        file.Current = name;
        return $"in use: {name} ({context.Endpoints})";
    }

    private static string Remove(ContextFile file, string name)
    {
        // Get throws if there is no such context.
        file.Get(name);
        file.Remove(name);
        return $"removed {name}";
    }

    private static TextArgument Name() => new("NAME", "The name of the context, such as prod.");
}
