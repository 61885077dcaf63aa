//! Examples for the manual pages.

/// Each example's command, description and command line.
pub(super) const EXAMPLES: &[(&str, &str, &str)] = &[
    (
        "",
        "Build the images of a cluster",
        "imgbuild --recipe vm-3node",
    ),
    (
        "build",
        "Build the images of your own recipe",
        "imgbuild build home",
    ),
    (
        "build",
        "Put the version into the image names",
        "imgbuild build home --name-template {cluster}-{node}-{etcd}",
    ),
    (
        "build",
        "See where a build spends its time",
        "imgbuild build home --timings",
    ),
    (
        "build",
        "Build disks for QEMU elsewhere",
        "imgbuild build home --format qcow2 --out /srv/vm",
    ),
    (
        "lock",
        "Pin the inputs, and see what changed",
        "imgbuild lock home",
    ),
    (
        "lock",
        "Issue certificates that are valid from now on",
        "imgbuild lock home --renew",
    ),
    (
        "check",
        "Look for errors before a commit",
        "imgbuild check home",
    ),
    (
        "diff",
        "See what your edits would change on the nodes",
        "imgbuild diff home",
    ),
    (
        "lock",
        "Take the versions that staging has tested",
        "imgbuild lock prod --from staging",
    ),
    ("init", "Create a recipe interactively", "imgbuild init"),
    (
        "init",
        "Create a recipe without prompts",
        "imgbuild init --yes --name home --subnet 192.168.1.0/24",
    ),
    (
        "init",
        "List the repairs that a copy of a built-in recipe lacks",
        "imgbuild init --update db --dry-run",
    ),
    ("recipes", "List all recipes", "imgbuild recipes"),
    (
        "show",
        "Save a built-in recipe, to change it",
        "imgbuild show vm-3node > recipes/home.toml",
    ),
    (
        "why",
        "Find out why the base layer is rebuilt",
        "imgbuild why home base-layer:amd64",
    ),
    (
        "graph",
        "Draw the steps of a build with Graphviz",
        "imgbuild graph home | dot -Tsvg > home.svg",
    ),
    ("run", "Try the images on this machine", "imgbuild run home"),
    (
        "run",
        "Test them in a pipeline",
        "imgbuild run home --until healthy -- ./test.sh",
    ),
    (
        "run",
        "Reach a node's web server at 127.0.0.1:8080",
        "imgbuild run home --forward 8080:etcd-0:80",
    ),
    ("pki", "See when certificates expire", "imgbuild pki home"),
    (
        "pki client",
        "Issue a certificate for a program",
        "imgbuild pki home client prometheus",
    ),
    (
        "node-layer",
        "Complete a published image for a node",
        "imgbuild node-layer home etcd-0",
    ),
    (
        "flash",
        "List the disks that can be written to",
        "imgbuild flash",
    ),
    (
        "flash",
        "Write a node's card",
        "sudo imgbuild flash home etcd-0 /dev/sdb",
    ),
    (
        "flash",
        "Write all cards in turn",
        "sudo imgbuild flash home --all",
    ),
    (
        "install",
        "Install a node on a machine that runs a rescue system",
        "imgbuild install home etcd-0 root@192.0.2.10",
    ),
    (
        "inspect",
        "Show what is on a card",
        "sudo imgbuild inspect /dev/sdb",
    ),
    (
        "release",
        "Publish signed images",
        "imgbuild release home --sign-key release.key",
    ),
    (
        "verify",
        "Check a release",
        "imgbuild verify releases/home --key release.pub",
    ),
    (
        "reproduce",
        "Compare with upstream's binaries",
        "imgbuild reproduce vm-3node",
    ),
    (
        "secret fingerprint",
        "See which secret a cluster has",
        "imgbuild secret fingerprint home",
    ),
    (
        "secret encrypt",
        "Encrypt a secret for an ssh key",
        "imgbuild secret encrypt home --recipient ~/.ssh/id_ed25519.pub",
    ),
    (
        "secret show",
        "Print the password of a service",
        "imgbuild secret show home replication",
    ),
    (
        "secret state-key",
        "Print the key that an encrypted node asks for on its console",
        "imgbuild secret state-key home etcd-0",
    ),
    (
        "secret split",
        "Split a secret among three people, any two of whom can restore it",
        "imgbuild secret split home --parts 3 --threshold 2",
    ),
    (
        "fleet plan",
        "See how clusters are spread over four workers",
        "imgbuild fleet plan recipes --shards 4",
    ),
    (
        "fleet warm",
        "Fill a shared cache before the workers start",
        "imgbuild fleet warm recipes --cache s3://bucket/imgbuild --cache-push --cache-sign-key team.key",
    ),
    (
        "fleet build",
        "Build the second quarter of all clusters",
        "imgbuild fleet build recipes --shard 2/4 --out /srv/images",
    ),
    (
        "fleet check",
        "Check that the output of all workers is complete",
        "imgbuild fleet check /srv/images",
    ),
    (
        "store gc",
        "Free disk space",
        "imgbuild store gc --older-than 7d",
    ),
    (
        "store verify",
        "Check the store after a disk error",
        "imgbuild store verify",
    ),
    ("store du", "Show disk usage", "imgbuild store du"),
    (
        "build",
        "Use a colleague's build results",
        "imgbuild build home --cache https://cache.example.org --cache-key team.pub",
    ),
    (
        "cache du",
        "See how large a cache is",
        "imgbuild cache du --cache s3://bucket/imgbuild",
    ),
    (
        "cache verify",
        "Check a cache for damage",
        "imgbuild cache verify --cache /srv/cache --cache-key team.pub",
    ),
    (
        "cache audit",
        "Check that results from a cache can be reproduced",
        "imgbuild cache audit home --sample 2",
    ),
    (
        "cache gc",
        "Keep a cache small",
        "imgbuild cache gc --cache /srv/cache --older-than 30d",
    ),
    (
        "cache revoke",
        "Discard everything that a stolen key signed",
        "imgbuild cache revoke team.pub",
    ),
    (
        "completions",
        "Enable tab completion in bash",
        "imgbuild completions bash > ~/.local/share/bash-completion/completions/imgbuild",
    ),
    (
        "man",
        "Install these pages",
        "imgbuild man ~/.local/share/man/man1",
    ),
    (
        "reference",
        "Read the recipe reference",
        "imgbuild reference | less",
    ),
    (
        "status",
        "Check a running cluster, and see how to fix problems",
        "imgbuild status home",
    ),
    (
        "etcdctl",
        "Ask a running cluster's members for their state",
        "imgbuild etcdctl home endpoint status --cluster --write-out table",
    ),
    (
        "logs",
        "Follow a service's log",
        "imgbuild logs home etcd-0 etcd --follow",
    ),
    (
        "logs",
        "See how the previous boot ended",
        "imgbuild logs home etcd-0 --previous --lines 50",
    ),
    ("ssh", "Open a shell on a node", "imgbuild ssh home etcd-0"),
    (
        "ssh",
        "Run a command as a user, with a particular key",
        "imgbuild ssh home anna@etcd-0 -- -i ~/.ssh/home df /var",
    ),
    (
        "snapshot",
        "Back up a running cluster",
        "imgbuild snapshot home backup.db",
    ),
    (
        "replace-disk",
        "Accept a blank disk after the disk named data has failed",
        "imgbuild replace-disk home etcd-1 data",
    ),
    (
        "reboot",
        "Reboot all nodes, one at a time",
        "imgbuild reboot home",
    ),
    (
        "shutdown",
        "Power off a node for maintenance",
        "imgbuild shutdown home etcd-1",
    ),
    (
        "defrag",
        "Reclaim the space of deleted keys",
        "imgbuild defrag home --compact",
    ),
    (
        "updates",
        "Pause automatic updates",
        "imgbuild updates home pause --why holidays",
    ),
    (
        "deploy",
        "Update the packages on a running cluster",
        "imgbuild lock home --all && imgbuild deploy home",
    ),
    (
        "upgrade",
        "Upgrade etcd on a running cluster",
        "imgbuild upgrade home 3.7",
    ),
    (
        "renew",
        "Renew a running cluster's certificates",
        "imgbuild renew home",
    ),
    (
        "member",
        "Replace a node's failed disk",
        "imgbuild flash home NODE DEVICE; imgbuild member home replace NODE",
    ),
    (
        "restore",
        "Restore a running cluster from a snapshot",
        "imgbuild restore home backup.db",
    ),
];

#[cfg(test)]
mod tests {
    use super::*;
    use crate::cli::args::grammar;

    /// Every command has an example, and every example parses.
    #[test]
    fn examples_parse_and_cover_every_command() {
        let mut all = grammar();
        all.build();
        for (of, _, line) in EXAMPLES {
            for command in line.split("; ").flat_map(|line| line.split(" && ")) {
                let command = command.trim_prefix("sudo ");
                let words = command
                    .split(' ')
                    .take_while(|word| !["|", ">"].contains(word));
                let parsed = grammar().try_get_matches_from(words);
                assert!(parsed.is_ok(), "{line}: {:?}", parsed.err());
            }
            let found = of
                .split(' ')
                .filter(|name| !name.is_empty())
                .try_fold(&all, |at, name| at.find_subcommand(name));
            assert!(found.is_some(), "{of} is no command");
        }
        for command in all.get_subcommands().filter(|one| one.get_name() != "help") {
            let name = command.get_name();
            let has = |of: &str| of.split(' ').next() == Some(name);
            assert!(
                EXAMPLES.iter().any(|(of, ..)| has(of)),
                "{name} has no example"
            );
        }
    }
}
