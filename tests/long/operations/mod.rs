//! Operations on running nodes, mostly in namespaces: a first year, clients, failures and migrations.

mod addresses;
mod clients;
mod comparison;
mod default_snapshots;
mod directories;
mod disaster;
mod encrypted_snapshots;
mod expiry;
mod first_year;
mod founding;
mod growth;
mod last_disk;
mod leak;
mod moving;
mod new_secret;
mod old_locks;
mod others;
mod recovery;
mod robbery;
mod single_node;
mod space;
mod status;
mod tokens;
mod troubles;
mod typo;
mod verdict;
