//! Reads etcd's source and file locations from `[etcd]` and `[node.etcd]`.

use super::paths::{check_below_var, persistent_path};
use crate::checker::{
    KeyDeclaration, Located, OptionalValue, Reported, Table, error_at, or_inherited,
};
use crate::etcd_options::EtcdSeries;
use crate::etcd_options::LATEST_RELEASES;
use crate::keys::etcd as keys;
use crate::keys::texts::AbsolutePath;
use crate::resolved::{ConfigStyle, Etcd, EtcdSource, EtcdSourceKind, RunMode};
use crate::values::{EtcdRequirement, EtcdVersion};
use imgbuild_base::{Arch, TreePath};

/// The unresolved keys. Node values override cluster values, which override the defaults.
#[derive(Clone)]
pub(super) struct EtcdKeys {
    source: OptionalValue<EtcdSourceKind>,
    version: OptionalValue<EtcdRequirement>,
    bin_dir: OptionalValue<TreePath>,
    data_dir: OptionalValue<TreePath>,
    wal_dir: OptionalValue<TreePath>,
    run: OptionalValue<RunMode>,
    config: OptionalValue<ConfigStyle>,
    config_path: OptionalValue<TreePath>,
    plain: OptionalValue<bool>,
}

impl EtcdKeys {
    /// Reads the keys from `[etcd]` or `[node.etcd]`.
    pub(super) fn read(table: &Table<'_>) -> Self {
        let path = |key: &'static dyn KeyDeclaration,
                    given: OptionalValue<AbsolutePath>,
                    check: PathCheck| {
            let given = given?;
            given.map(|found| check(table, key, &found)).transpose()
        };
        Self {
            source: table.get_optional(&keys::SOURCE),
            version: table.get_unless_inherited(&keys::VERSION),
            bin_dir: path(
                &keys::BIN_DIR,
                table.get_optional(&keys::BIN_DIR),
                from_layer,
            ),
            data_dir: path(
                &keys::DATA_DIR,
                table.get_unless_inherited(&keys::DATA_DIR),
                check_below_var,
            ),
            wal_dir: path(
                &keys::WAL_DIR,
                table.get_optional(&keys::WAL_DIR),
                check_below_var,
            ),
            run: table.get_unless_inherited(&keys::RUN),
            config: table.get_optional(&keys::CONFIG),
            config_path: path(
                &keys::CONFIG_PATH,
                table.get_optional(&keys::CONFIG_PATH),
                from_layer,
            ),
            plain: table.get_unless_inherited(&keys::INSECURE_LOCAL_LISTENER),
        }
    }

    /// Fills in omitted keys from `cluster`, except for those that conflict with the node's
    /// settings.
    pub(super) fn with_inherited(self, table: &Table<'_>, cluster: &Self) -> Self {
        let source = or_inherited(self.source.clone(), &cluster.source);
        let run = or_inherited(self.run.clone(), &cluster.run);
        let other_home = is_debian(&source) != is_debian(&cluster.source);
        let other_run = value_if_set(&run) != value_if_set(&cluster.run);
        let config = inherit_unless(other_run, self.config, &cluster.config);
        let other_style = effective_style(table, &config, &run)
            != effective_style(table, &cluster.config, &cluster.run);
        let mut version = or_inherited(self.version.clone(), &cluster.version);
        if let (true, Ok(None), Ok(Some(shared))) =
            (is_debian(&source), &self.version, &mut version)
        {
            // The version was set for the other nodes, not this one.
            shared.written = false;
        }
        Self {
            source,
            version,
            bin_dir: inherit_unless(other_home, self.bin_dir, &cluster.bin_dir),
            data_dir: or_inherited(self.data_dir, &cluster.data_dir),
            wal_dir: or_inherited(self.wal_dir, &cluster.wal_dir),
            run,
            config_path: inherit_unless(other_style, self.config_path, &cluster.config_path),
            config,
            plain: or_inherited(self.plain, &cluster.plain),
        }
    }

    /// Resolves the keys to their final values. `arch` is the machine's architecture, if known.
    /// With an armhf member, all nodes default to its source.
    pub(super) fn resolve(
        &self,
        table: &Table<'_>,
        arch: Option<Arch>,
        has_armhf_member: bool,
    ) -> Result<Etcd, Reported> {
        let debian = is_debian(&self.source);
        let source = self.source.clone().and_then(|source| match source {
            Some(found) => check_release_exists(table, found, arch),
            // If the architecture is unknown, assume one that supports everything.
            None => {
                let arch = has_armhf_member.then_some(Arch::Armhf).or(arch);
                let usual = table.default_by(&keys::SOURCE, arch.unwrap_or(Arch::Amd64));
                Ok(usual?.value)
            }
        });
        let version = self.resolve_version(table, debian);
        let bin_dir = self.bin_dir.clone().and_then(|dir| match dir {
            Some(dir) => program_dir(table, dir, debian),
            None => {
                let usual = table.default_by(&keys::BIN_DIR, source?)?;
                Ok(usual.value.into_tree_path())
            }
        });
        let data_dir = match self.data_dir.clone() {
            Ok(Some(dir)) => Ok(dir.value),
            Ok(None) => Ok(table.get(&keys::DATA_DIR)?.value.into_tree_path()),
            Err(reported) => Err(reported),
        };
        let wal_dir = self
            .wal_dir
            .clone()
            .map(|dir| dir.map(|found| found.value))
            .and_then(|dir| log_dir(table, dir, data_dir.as_ref().ok()));
        let run = self.run.clone().and_then(|run| match run {
            Some(run) => check_run_mode(table, &run, debian),
            None => Ok(table.get(&keys::RUN)?.value),
        });
        let config = self.config.clone();
        let config = config.and_then(|config| config_style(table, config, run?));
        let config_path = self
            .config_path
            .clone()
            .and_then(|path| resolve_config_path(table, config?, path));
        let plain = self.plain.clone()?;

        let requirement = version?;
        let mut known = LATEST_RELEASES.into_iter();
        let version = known.find(|version| requirement.matches(*version));
        let version = version.unwrap_or(requirement.lowest());
        Ok(Etcd {
            source: match source? {
                EtcdSourceKind::Release => EtcdSource::Release { version },
                EtcdSourceKind::Build => EtcdSource::Build { version },
                EtcdSourceKind::Debian => EtcdSource::Debian,
            },
            follows_series: !debian && requirement != EtcdRequirement::Exact(version),
            bin_dir: bin_dir?,
            data_dir: data_dir?,
            wal_dir: wal_dir?,
            run: run?,
            config: config?,
            config_path: config_path?,
            plain_local_listener: plain.is_some_and(|found| found.value),
        })
    }

    fn resolve_version(
        &self,
        table: &Table<'_>,
        debian: bool,
    ) -> Result<EtcdRequirement, Reported> {
        match self.version.clone()? {
            Some(found) if debian && found.written => Err(table.checker().report(
                error_at(
                    found.span,
                    format!(
                        "`{}` cannot be set with source = \"debian\": the suite has only one version",
                        table.key_path(&keys::VERSION)
                    ),
                )
                .label("determined by the suite")
                .help("remove it, or use source = \"build\" or \"release\""),
            )),
            Some(found) => check_version_supported(table, &found),
            None => check_version_supported(table, &table.get(&keys::VERSION)?),
        }
    }
}

/// Validates the path given for a key.
type PathCheck = fn(
    &Table<'_>,
    &'static dyn KeyDeclaration,
    &Located<AbsolutePath>,
) -> Result<Located<TreePath>, Reported>;

/// Returns `own`, falling back to `inherited` unless `ruled_out` is true.
fn inherit_unless<T: Clone>(
    ruled_out: bool,
    own: OptionalValue<T>,
    inherited: &OptionalValue<T>,
) -> OptionalValue<T> {
    if ruled_out {
        own
    } else {
        or_inherited(own, inherited)
    }
}

fn value_if_set<T: Copy>(given: &OptionalValue<T>) -> Option<T> {
    given.as_ref().ok()?.as_ref().map(|found| found.value)
}

fn is_debian(source: &OptionalValue<EtcdSourceKind>) -> bool {
    value_if_set(source) == Some(EtcdSourceKind::Debian)
}

/// Returns the effective configuration style for `config` and `run`.
fn effective_style(
    table: &Table<'_>,
    config: &OptionalValue<ConfigStyle>,
    run: &OptionalValue<RunMode>,
) -> Option<ConfigStyle> {
    let usual = || {
        Some(
            table
                .default_by(&keys::CONFIG, value_if_set(run)?)
                .ok()?
                .value,
        )
    };
    value_if_set(config).or_else(usual)
}

/// Rejects `source = "release"` on architectures that have no upstream binaries.
fn check_release_exists(
    table: &Table<'_>,
    source: Located<EtcdSourceKind>,
    arch: Option<Arch>,
) -> Result<EtcdSourceKind, Reported> {
    if source.value != EtcdSourceKind::Release || arch != Some(Arch::Armhf) {
        return Ok(source.value);
    }
    let message = format!(
        "`{}`: upstream does not release etcd for armhf",
        table.key_path(&keys::SOURCE)
    );
    Err(table.checker().report(
        error_at(source.span, message)
            .label("there is no such archive")
            .help(
                "use source = \"build\" to cross-compile it, or source = \"debian\" for \
                 Debian's package",
            ),
    ))
}

fn program_dir(
    table: &Table<'_>,
    dir: Located<TreePath>,
    debian: bool,
) -> Result<TreePath, Reported> {
    if !debian || dir.value.as_str() == "usr/bin" {
        return Ok(dir.value);
    }
    let message = format!(
        "`{}`: Debian's packages put etcd into /usr/bin",
        table.key_path(&keys::BIN_DIR)
    );
    Err(table.checker().report(
        error_at(dir.span, message)
            .label("expected /usr/bin")
            .help("remove it"),
    ))
}

fn log_dir(
    table: &Table<'_>,
    wal: Option<TreePath>,
    data: Option<&TreePath>,
) -> Result<Option<TreePath>, Reported> {
    let (Some(path), Some(data)) = (&wal, data) else {
        return Ok(wal);
    };
    let below = |name: &str| format!("{data}/{name}");
    if path.is_within(&below("member")) && path.as_str() != below("member/wal") {
        let message = format!(
            "`{}`: {} is inside the part of the data directory that etcd manages",
            table.key_path(&keys::WAL_DIR),
            path.absolute()
        );
        return Err(table.checker().report(
            error_at(table.span(), message)
                .label("not reserved for etcd's log")
                .help("choose a separate directory, such as \"/var/lib/etcd-wal\""),
        ));
    }
    if path != data && data.is_within(path.as_str()) {
        let message = format!(
            "`{}`: {} holds the data directory",
            table.key_path(&keys::WAL_DIR),
            path.absolute()
        );
        return Err(table.checker().report(
            error_at(table.span(), message)
                .label(format!("{} is in it", data.absolute()))
                .help("choose a separate directory, such as \"/var/lib/etcd-wal\""),
        ));
    }
    if path != data {
        return Ok(wal);
    }
    let message = format!(
        "`{}`: the write-ahead log cannot be directly in the data directory",
        table.key_path(&keys::WAL_DIR)
    );
    Err(table.checker().report(
        error_at(table.span(), message)
            .label("wal_dir = data_dir")
            .help("remove it to use the default path, member/wal in the data directory"),
    ))
}

/// Rejects Debian's etcd in a static pod: it needs Debian's libraries, which the container image
/// lacks.
fn check_run_mode(
    table: &Table<'_>,
    run: &Located<RunMode>,
    debian: bool,
) -> Result<RunMode, Reported> {
    if run.value == RunMode::Service || !debian {
        return Ok(run.value);
    }
    Err(table.checker().report(
        error_at(
            run.span.clone(),
            format!(
                "`{}`: Debian's etcd cannot run in the container",
                table.key_path(&keys::RUN)
            ),
        )
        .label("its binaries need Debian's libraries, which the container image lacks")
        .help("use source = \"build\" or \"release\", or run = \"service\""),
    ))
}

/// Resolves the configuration style. A static pod's manifest supports only flags.
fn config_style(
    table: &Table<'_>,
    config: Option<Located<ConfigStyle>>,
    run: RunMode,
) -> Result<ConfigStyle, Reported> {
    let pod = run == RunMode::StaticPod;
    match config {
        Some(found) if pod && found.value != ConfigStyle::Flags => {
            let message = format!(
                "`{}` cannot be {:?} with run = \"static-pod\": a pod manifest uses flags",
                table.key_path(&keys::CONFIG),
                found.value.as_str()
            );
            Err(table.checker().report(
                error_at(found.span, message)
                    .label("expected \"flags\"")
                    .help("remove it"),
            ))
        }
        Some(found) => Ok(found.value),
        None => Ok(table.default_by(&keys::CONFIG, run)?.value),
    }
}

fn check_version_supported(
    table: &Table<'_>,
    version: &Located<EtcdRequirement>,
) -> Result<EtcdRequirement, Reported> {
    let lowest @ EtcdVersion { major, minor, .. } = version.value.lowest();
    if EtcdSeries::of(lowest).is_some() {
        return Ok(version.value);
    }
    let known: Vec<String> = EtcdSeries::ALL.iter().map(ToString::to_string).collect();
    let message = format!(
        "`{}`: imgbuild does not support etcd {major}.{minor}",
        table.key_path(&keys::VERSION)
    );
    Err(table.checker().report(
        error_at(version.span.clone(), message)
            .label(format!("expected a release of {}", known.join(", ")))
            .help("older ones no longer get security fixes; newer ones may have different options"),
    ))
}

fn resolve_config_path(
    table: &Table<'_>,
    style: ConfigStyle,
    path: Option<Located<TreePath>>,
) -> Result<Option<TreePath>, Reported> {
    let usual = table.default_if(&keys::CONFIG_PATH, style)?;
    match (path, usual) {
        (None, usual) => Ok(usual.map(|found| found.value.into_tree_path())),
        (Some(path), Some(_)) => Ok(Some(path.value)),
        (Some(path), None) => {
            let message = format!(
                "`{}`: with config = \"flags\", there is no configuration file",
                table.key_path(&keys::CONFIG_PATH)
            );
            Err(table.checker().report(
                error_at(path.span, message)
                    .label("no file")
                    .help("remove it, or use config = \"file\" or \"environment\""),
            ))
        }
    }
}

fn from_layer(
    table: &Table<'_>,
    key: &'static dyn KeyDeclaration,
    path: &Located<AbsolutePath>,
) -> Result<Located<TreePath>, Reported> {
    let value = persistent_path(table, key, path)?;
    let Some((owned, _)) = super::files::find_managed_path(&value) else {
        return Ok(path.with_value(value));
    };
    let message = format!("`{}`: /{owned} is created by imgbuild", table.key_path(key));
    Err(table.checker().report(
        error_at(path.span.clone(), message)
            .label("cannot be used for etcd")
            .help("remove it to use the default path"),
    ))
}
