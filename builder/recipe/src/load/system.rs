//! Reads the system configuration of nodes, once for the cluster and then with each node's
//! overrides.

use super::image::ClusterImage;
use super::package_list::check_packages;
use super::selection::{self, NodeSelection};
use super::{
    access, accounts, base, config_txt, directories, files, groups, homes, kernel, repositories,
    units,
};
use crate::checker::{Reported, Table};
use crate::keys as all;
use crate::keys::node as keys;
use crate::resolved::{
    Access, Account, BaseSpec, Board, Directory, Group, KernelSettings, Machine, Repository, Ssh,
    System, UnitChange, UserFile,
};
use crate::values::{ConfigLine, Vars};

/// Settings that all nodes inherit. Invalid ones are `Err`.
pub(super) struct ClusterSystem {
    repositories: Result<Vec<Repository>, Reported>,
    base: Result<BaseSpec, Reported>,
    config_txt: Result<Vec<ConfigLine>, Reported>,
    kernel: Result<KernelSettings, Reported>,
    accounts: Result<Vec<Account>, Reported>,
    groups: Result<Vec<Group>, Reported>,
    directories: Result<Vec<(Directory, NodeSelection)>, Reported>,
    files: Result<Vec<(UserFile, NodeSelection)>, Reported>,
    units: Result<Vec<(UnitChange, NodeSelection)>, Reported>,
    vars: Result<Vars, Reported>,
    access: Result<Access, Reported>,
}

impl ClusterSystem {
    /// Reads the cluster's settings. `image` is the `[image]` table and its parsed values.
    pub(super) fn read(
        root: &Table<'_>,
        image: Result<(&Table<'_>, &ClusterImage), Reported>,
    ) -> Self {
        let repositories = root.sections(&all::REPOSITORY);
        let repositories = repositories.and_then(|tables| repositories::read(&tables));
        let about = root.sections(&all::PACKAGE);
        let base = image.and_then(|(table, cluster)| {
            let board = cluster.machines.prefer_board(Board::Vm).value;
            let about = base::PackageSections {
                sections: &about?,
                repositories: borrow_result(&repositories)?,
            };
            base::read(table, about, board, &cluster.packages)
        });
        let config_txt = image.and_then(|(table, cluster)| {
            config_txt::read(
                table,
                cluster.machines.prefer_board(Board::RaspberryPi).value,
            )
        });
        let known = selection::node_names(root);
        let accounts = root.sections(&all::USER);
        let accounts = accounts.and_then(|tables| accounts::read(&tables));
        let users = accounts.as_deref().unwrap_or_default();
        Self {
            repositories,
            base,
            config_txt: config_txt.map(Option::unwrap_or_default),
            kernel: root
                .section(&all::KERNEL)
                .and_then(|table| kernel::read(&table)),
            groups: root
                .sections(&all::GROUP)
                .and_then(|tables| groups::read(&tables, users)),
            directories: root
                .sections(&all::DIRECTORY)
                .and_then(|tables| directories::read(&tables, users, known.as_deref())),
            files: root.sections(&all::FILE).and_then(|tables| {
                let files = files::read(&tables, known.as_deref())?;
                homes::assign_home_owners(&tables, files, users)
            }),
            accounts,
            units: root
                .sections(&all::UNIT)
                .and_then(|tables| units::read(&tables, known.as_deref())),
            vars: root
                .get_optional(&all::VARS)
                .map(|vars| vars.map_or_default(|vars| vars.value)),
            access: root
                .section(&all::ACCESS)
                .and_then(|table| access::read(&table)),
        }
    }

    /// Returns the third-party package repositories.
    pub(super) fn repositories(&self) -> Result<&[Repository], Reported> {
        borrow_result(&self.repositories).map(Vec::as_slice)
    }

    pub(super) fn vars(&self) -> Result<&Vars, Reported> {
        borrow_result(&self.vars)
    }

    /// Applies a node's overrides to the cluster's settings.
    pub(super) fn for_node(
        &self,
        table: &Table<'_>,
        image: Result<&Table<'_>, Reported>,
        machine: Result<Machine, Reported>,
    ) -> Result<(System, Access), Reported> {
        let packages = table
            .get_list(&keys::PACKAGES)
            .and_then(|packages| check_packages(table, &keys::PACKAGES, &packages));
        let about = table.sections(&keys::PACKAGE);
        let base = borrow_result(&self.base).and_then(|cluster| {
            let about = base::PackageSections {
                sections: &about?,
                repositories: self.repositories()?,
            };
            base::read_node(image?, about, machine?.board, packages?, cluster)
        });
        let config_txt =
            machine.and_then(|machine| match config_txt::read(image?, machine.board)? {
                Some(own) => Ok(own),
                None if machine.is_raspberry_pi() => self.config_txt.clone(),
                None => Ok(Vec::new()),
            });
        let kernel = table
            .section(&keys::KERNEL)
            .and_then(|own| kernel::read_node(&own, borrow_result(&self.kernel)));
        let users = self.accounts.as_deref().unwrap_or_default();
        let directories = table
            .sections(&keys::DIRECTORY)
            .and_then(|own| directories::read_node(&own, users));
        let files = table
            .sections(&keys::FILE)
            .and_then(|own| homes::assign_home_owners(&own, files::read(&own, None)?, users));
        let units = table
            .sections(&keys::UNIT)
            .and_then(|own| units::read(&own, None));
        let vars = table.get_optional(&keys::VARS);
        let access = table
            .section(&keys::ACCESS)
            .and_then(|own| access::read(&own.with_parent(borrow_result(&self.access))));

        let name = table.get(&keys::NAME)?.value;
        let (files, units) = (
            selection::select_for_node(&files?, &name),
            selection::select_for_node(&units?, &name),
        );
        let shared_files = selection::select_for_node(borrow_result(&self.files)?, &name);
        let shared_units = selection::select_for_node(borrow_result(&self.units)?, &name);
        let shared_directories =
            selection::select_for_node(borrow_result(&self.directories)?, &name);
        let system = System {
            base: base?,
            config_txt: config_txt?,
            kernel: kernel?,
            artifacts: Vec::new(),
            accounts: borrow_result(&self.accounts)?.clone(),
            groups: borrow_result(&self.groups)?.clone(),
            directories: merge_overrides(&shared_directories, directories?, |one, other| {
                one.path == other.path
            }),
            disks: Vec::new(),
            pinned_ids: imgbuild_base::AccountIds::default(),
            files: merge_overrides(&shared_files, files, |one, other| one.path == other.path),
            units: merge_overrides(&shared_units, units, units::have_same_target),
            vars: vars?
                .map_or_default(|own| own.value)
                .with_inherited(self.vars()?),
        };
        let mut access = access?;
        // ssh keys need an ssh server.
        let has_keys = |account: &Account| !account.ssh_keys.is_empty();
        if access.ssh.is_none() && system.accounts.iter().any(has_keys) {
            access.ssh = Some(Ssh { keys: Vec::new() });
        }
        Ok((system, access))
    }
}

fn borrow_result<T>(found: &Result<T, Reported>) -> Result<&T, Reported> {
    found.as_ref().map_err(|&reported| reported)
}

/// Merges a node's items into the cluster's. A node item replaces any cluster item that `same`
/// matches.
fn merge_overrides<T: Clone>(cluster: &[T], own: Vec<T>, same: impl Fn(&T, &T) -> bool) -> Vec<T> {
    let mut all: Vec<T> = cluster
        .iter()
        .filter(|shared| !own.iter().any(|own| same(own, shared)))
        .cloned()
        .collect();
    all.extend(own);
    all
}
