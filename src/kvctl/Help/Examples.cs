using RaftStore.Kvctl.Sessions;

namespace RaftStore.Kvctl.Help;

/// <summary>
/// The examples in the help. Each is a comment and a command line, and appears in the help of the command that it
/// calls.
/// </summary>
internal static class Examples
{
    /// <summary>A test parses every example, and fails if a command has none.</summary>
    public const string All = """
        # Write a key
        kvctl put config/color blue

        # Create a key only if it does not exist, and delete it after 30 seconds
        kvctl put jobs/42 running --if-absent --ttl 30s

        # Store a file
        kvctl put config/logo --file logo.png

        # Count a visit
        kvctl incr visits

        # Read a key
        kvctl get config/color

        # Read the value that it had ten minutes ago
        kvctl get config/color --at 10m

        # Read it while the cluster has no quorum
        kvctl get config/color --consistency stale

        # Change a value in your editor
        kvctl edit config/web

        # Delete a key
        kvctl del config/color

        # See which keys a deletion would take
        kvctl del --prefix jobs/ --dry-run

        # Delete all keys with a prefix
        kvctl del --prefix jobs/

        # List the keys with a prefix, and their values
        kvctl list config/

        # Count all keys
        kvctl list --count

        # Follow the changes under a prefix
        kvctl watch --prefix config/

        # Reload a server after each change
        kvctl watch --prefix config/ -- ./reload.sh

        # Replay a key's changes from revision 42, then follow it
        kvctl watch config/color --from-revision 42

        # Run the transaction in a file
        kvctl txn order.json

        # Show the last five values of a key
        kvctl history config/color --limit 5

        # Show who changed a prefix in the last ten minutes
        kvctl log config/ --since 10m

        # Find the revision that deleted many keys
        kvctl log --min-deletes 100

        # See what one account changed, with the values
        kvctl log config/ --author ci --patch

        # Show what changed in the last ten minutes
        kvctl diff config/ --from 10m

        # Compare two revisions
        kvctl diff config/ --from 41 --to 42

        # Take back revision 42, and nothing else
        kvctl undo 42

        # Give one key the value that it had an hour ago
        kvctl revert config/color --exact --to 1h

        # Undo the last ten minutes, including deletes
        kvctl revert config/ --to 10m

        # Preview a return to revision 41
        kvctl revert config/ --to 41 --dry-run

        # Delete the history that is older than seven days
        kvctl compact 7d

        # Erase the old values of a secret
        kvctl compact 0s --prefix config/db/password

        # Keep the changes of a prefix, whatever else is written
        kvctl retention set config/ 90d

        # Show how far back each retention reaches
        kvctl retention list

        # Let a prefix share the history of all keys again
        kvctl retention delete config/

        # Create a lease that expires after a minute without renewal
        kvctl lease grant 60s

        # Keep lease 42 alive
        kvctl lease keepalive 42

        # End lease 42, and delete its keys
        kvctl lease revoke 42

        # List the leases
        kvctl lease list

        # Show the time left and the keys of lease 42
        kvctl lease get 42

        # See who holds the locks below jobs/, and who waits
        kvctl locks jobs/

        # Run a script on only one machine at a time
        kvctl lock backup -- ./backup.sh

        # Exit with 75 if the lock is not free within five seconds
        kvctl lock backup --wait 5s --busy-exit-code 75 -- ./backup.sh

        # Become the scheduler, and publish this machine's address
        kvctl elect scheduler 10.0.0.5:8080

        # Show the current context's cluster, or the local one
        kvctl status

        # Also show terms, log positions and memory
        kvctl status --wide

        # Show another cluster, as JSON
        kvctl status --endpoints http://10.0.0.1:7400 -o json

        # Compare the ends of the members' logs
        kvctl status --log

        # Show who was elected when, and who was unreachable
        kvctl events

        # Update every five seconds
        kvctl top --interval 5s

        # Check the cluster
        kvctl doctor

        # In a script: fail on warnings too
        kvctl doctor --strict

        # List the members
        kvctl member list

        # Add a node that stays a learner
        kvctl member add n4 --peer 10.0.0.4:7500 --learner

        # Make a learner a voter
        kvctl member promote n4

        # Record the new address of a member that is down
        kvctl member update n3 --peer 10.0.0.9:7500

        # Remove a member
        kvctl member remove n4

        # Shrink the cluster to three members
        kvctl member retain n1 n2 n3

        # Replace the dead n3 with an empty node of the same name
        kvctl member replace n3 --peer 10.0.0.3:7500

        # Make n2 the leader
        kvctl transfer n2

        # Show all settings
        kvctl settings

        # Allow values of up to 4 MiB
        kvctl settings set valueBytesMax=4MiB

        # Limit a tenant to 10 MiB and 50,000 keys
        kvctl quota set tenants/a/ 10MiB --keys 50000

        # Show how much of each quota is used
        kvctl quota list

        # Remove a tenant's limits
        kvctl quota delete tenants/a/

        # Finish an upgrade, after every member runs the new version
        kvctl upgrade finalize

        # Collect diagnostics in a file
        kvctl debug bundle report.tar.gz

        # Back up the store
        kvctl snapshot save backup.snap

        # Write the backup to standard output, for a pipe or for kubectl exec
        kvctl snapshot save -

        # Check a backup
        kvctl snapshot inspect backup.snap

        # Create the first node of a new cluster from a backup
        kvctl snapshot restore backup.snap --data data/n1

        # Move in from etcd
        kvctl snapshot restore etcd.db --data data/n1 --name n1 --peer 10.0.0.1:7500

        # Check that the running cluster's backups work
        kvctl backup list

        # List what can be restored from a bucket
        kvctl backup list s3://bucket/prod

        # Check encrypted backups
        kvctl backup verify s3://bucket/prod --key-file backup.key

        # Restore the newest state
        kvctl backup restore s3://bucket/prod --data data/n1

        # Restore the state at revision 41
        kvctl backup restore s3://bucket/prod --revision 41 --data data/n1

        # Export all keys
        kvctl export > keys.ndjson

        # Export a prefix as one nested document
        kvctl export config/web/ --format json > appsettings.json

        # Import what was exported
        kvctl import keys.ndjson

        # Preview making a prefix equal to a file
        kvctl import appsettings.json --prefix config/web/ --prune --dry-run

        # Release two layers, unless the prefix has changed since the preview
        kvctl import base.yaml prod.yaml --prefix config/web/ --prune --if-revision 42

        # Promote staging
        kvctl copy config/staging/ config/prod/ --prune

        # Start a program with its settings
        kvctl exec --prefix config/web/ -- ./server

        # Move in from Consul
        consul kv export | kvctl import - --format consul

        # Log in, and type the password at the prompt
        kvctl login alice

        # Log out
        kvctl logout

        # Show whether clients must authenticate
        kvctl auth status

        # Require authentication, once a user has the role root
        kvctl auth enable

        # Give every client full access again
        kvctl auth disable --user admin

        # List the users
        kvctl user list

        # Create an administrator
        kvctl user add admin --role root

        # Create a user who has a client certificate instead of a password
        kvctl user add web --role app --no-password

        # Change a password
        kvctl user password alice

        # Give a user exactly these two roles
        kvctl user roles alice app monitor

        # Delete a user
        kvctl user delete alice

        # List the roles
        kvctl role list

        # Allow writing one prefix, and reading another
        kvctl role set app --readwrite 'app/*' --read 'config/*'

        # Allow reading the metrics
        kvctl role set monitor --admin metrics

        # Delete a role
        kvctl role delete monitor

        # List the tokens
        kvctl token list

        # Create a token for 30 days, and save it for --token-file
        kvctl token create deploy --role app --ttl 720h > deploy.token

        # Revoke a token
        kvctl token delete deploy

        # Save all roles, users and issuers
        kvctl auth export > access.json

        # Show what it takes to make the cluster equal to that file
        kvctl auth apply access.json --prune --dry-run

        # List the issuers and their rules
        kvctl issuer list

        # Trust the tokens of a CI system
        kvctl issuer add ci --issuer https://ci.example.com --audience raftstore

        # Let people sign on to the dashboard
        kvctl issuer add sso --issuer https://id.example.com --client-id raftstore --scope groups

        # Let the jobs of one repository act as the user deploy
        kvctl issuer map ci --claim /repository=acme/shop --user deploy

        # Give a role to the people of one group
        kvctl issuer map sso --claim /groups=shop --role app

        # Remove the first rule
        kvctl issuer unmap ci 1

        # Stop trusting an issuer
        kvctl issuer delete ci

        # Create certificates for three nodes
        kvctl tls init certs n1 n2 n3 --hosts 10.0.0.1,10.0.0.2,10.0.0.3

        # Create certs/alice.crt and its key
        kvctl tls client certs alice

        # Start three nodes
        kvctl cluster up

        # Start a new cluster of five nodes with TLS
        kvctl cluster up 5 --tls

        # Stop the cluster, and keep its data
        kvctl cluster down

        # Show which nodes run, and which one leads
        kvctl cluster status

        # Crash the leader
        kvctl cluster kill leader

        # Shut node 2 down
        kvctl cluster stop 2

        # Start node 2 again
        kvctl cluster start 2

        # Freeze node 2
        kvctl cluster pause 2

        # Unfreeze node 2
        kvctl cluster resume 2

        # Separate nodes 1 and 2 from node 3
        kvctl cluster partition 1,2 3

        # Cut the leader off
        kvctl cluster isolate leader

        # Reconnect all nodes
        kvctl cluster heal

        # Add a voter
        kvctl cluster add

        # Remove node 4
        kvctl cluster remove 4

        # Replace node 3, as if its disk had failed
        kvctl cluster replace 3

        # Follow the log of node 1
        kvctl cluster logs 1 -f

        # Delete the cluster
        kvctl cluster wipe

        # Separate nodes 1 and 2 from node 3
        kvctl chaos partition 1,2 3

        # Cut the leader off
        kvctl chaos isolate leader

        # Cut zone a off
        kvctl chaos zone a

        # Drop the messages from n1 to n2
        kvctl chaos oneway n1 n2

        # Delay everything that n3 sends
        kvctl chaos delay 200ms n3

        # Make each log write of n1 take five seconds
        kvctl chaos stall n1 5s

        # Make the clock of n2 run twice as fast
        kvctl chaos skew n2 2

        # Remove the faults of all nodes
        kvctl chaos heal

        # Show the faults
        kvctl chaos status

        # Measure writes with 1 client, then with 64
        kvctl bench put --clients 1,64

        # Measure a mix with 90 % reads
        kvctl bench mixed --reads 90

        # Check the cluster for 30 seconds
        kvctl check

        # Check the local cluster while nodes crash, hang and lose the network
        kvctl check --duration 120s --chaos kill,pause,partition

        # Save a cluster under a name
        kvctl context add prod --endpoints https://10.0.0.1:7400,https://10.0.0.2:7400 --cacert ca.crt

        # Send all later commands to that cluster
        kvctl context use prod

        # List the saved clusters
        kvctl context list

        # Forget a cluster
        kvctl context remove prod

        # Add this line to ~/.bashrc
        source <(kvctl completion bash)

        # Show the global options
        kvctl options
        """;

    /// <summary>The examples of a command, without those of its subcommands; empty if there are none.</summary>
    public static string Of(Command command) =>
        string.Join(
            "\n\n",
            All.ReplaceLineEndings("\n")
                .Split("\n\n")
                .Where(example => Calls(example, command) && !command.Subcommands.Any(child => Calls(example, child)))
        );

    /// <summary>
    /// Whether the example's command line, which follows its comment line, calls the command. The added spaces make
    /// only whole words match: "kvctl lock" is not in "kvctl locks".
    /// </summary>
    private static bool Calls(string example, Command command) =>
        $"{example[example.IndexOf('\n')..]} ".Contains(command.FullName() + " ");
}
