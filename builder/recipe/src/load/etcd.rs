//! Reads etcd's source and file locations from `[etcd]` and `[node.etcd]`.

use super::paths::{below_var, persistent_path};
use crate::checker::{KeyDeclaration, Located, OptionalValue, Reported, Table, mistake, own_or};
use crate::etcd_options::Series;
use crate::keys::etcd as keys;
use crate::keys::texts::AbsolutePath;
use crate::resolved::{ConfigStyle, Etcd, EtcdSource, EtcdSourceKind, RunMode};
use crate::values::EtcdVersion;
use imgbuild_base::{Arch, TreePath};

/// The unresolved keys. Node values override cluster values, which override the defaults.
#[derive(Clone)]
pub(super) struct EtcdKeys {
    source: OptionalValue<EtcdSourceKind>,
    version: OptionalValue<EtcdVersion>,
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
    pub(super) fn of(table: &Table<'_>) -> Self {
        let path = |key: &'static dyn KeyDeclaration,
                    given: OptionalValue<AbsolutePath>,
                    check: PathCheck| {
            let given = given?;
            given.map(|found| check(table, key, &found)).transpose()
        };
        Self {
            source: table.given(&keys::SOURCE),
            version: table.stated(&keys::VERSION),
            bin_dir: path(&keys::BIN_DIR, table.given(&keys::BIN_DIR), from_layer),
            data_dir: path(&keys::DATA_DIR, table.stated(&keys::DATA_DIR), below_var),
            wal_dir: path(&keys::WAL_DIR, table.given(&keys::WAL_DIR), below_var),
            run: table.stated(&keys::RUN),
            config: table.given(&keys::CONFIG),
            config_path: path(
                &keys::CONFIG_PATH,
                table.given(&keys::CONFIG_PATH),
                from_layer,
            ),
            plain: table.stated(&keys::INSECURE_LOCAL_LISTENER),
        }
    }

    /// Fills in omitted keys from `cluster`, except for those that conflict with the node's
    /// settings.
    pub(super) fn over(self, table: &Table<'_>, cluster: &Self) -> Self {
        let source = own_or(self.source.clone(), &cluster.source);
        let run = own_or(self.run.clone(), &cluster.run);
        let other_home = is_debian(&source) != is_debian(&cluster.source);
        let other_run = value(&run) != value(&cluster.run);
        let config = or_unless(other_run, self.config, &cluster.config);
        let other_style =
            style(table, &config, &run) != style(table, &cluster.config, &cluster.run);
        let mut version = own_or(self.version.clone(), &cluster.version);
        if let (true, Ok(None), Ok(Some(shared))) =
            (is_debian(&source), &self.version, &mut version)
        {
            // The version was set for the other nodes, not this one.
            shared.written = false;
        }
        Self {
            source,
            version,
            bin_dir: or_unless(other_home, self.bin_dir, &cluster.bin_dir),
            data_dir: own_or(self.data_dir, &cluster.data_dir),
            wal_dir: own_or(self.wal_dir, &cluster.wal_dir),
            run,
            config_path: or_unless(other_style, self.config_path, &cluster.config_path),
            config,
            plain: own_or(self.plain, &cluster.plain),
        }
    }

    /// Resolves the keys to their final values. `arch` is the machine's architecture, if known.
    /// With an armhf member, all nodes default to its source.
    pub(super) fn settle(
        &self,
        table: &Table<'_>,
        arch: Option<Arch>,
        has_armhf_member: bool,
    ) -> Result<Etcd, Reported> {
        let debian = is_debian(&self.source);
        let source = self.source.clone().and_then(|source| match source {
            Some(found) => released(table, found, arch),
            // If the architecture is unknown, assume one that supports everything.
            None => {
                let arch = has_armhf_member.then_some(Arch::Armhf).or(arch);
                let usual = table.default_by(&keys::SOURCE, arch.unwrap_or(Arch::Amd64));
                Ok(usual?.value)
            }
        });
        let version = self.settle_version(table, debian);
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
            Some(run) => standalone(table, &run, debian),
            None => Ok(table.get(&keys::RUN)?.value),
        });
        let config = self.config.clone();
        let config = config.and_then(|config| config_style(table, config, run?));
        let config_path = self
            .config_path
            .clone()
            .and_then(|path| settle_config_path(table, config?, path));
        let plain = self.plain.clone()?;

        let version = version?;
        Ok(Etcd {
            source: match source? {
                EtcdSourceKind::Release => EtcdSource::Release { version },
                EtcdSourceKind::Build => EtcdSource::Build { version },
                EtcdSourceKind::Debian => EtcdSource::Debian,
            },
            bin_dir: bin_dir?,
            data_dir: data_dir?,
            wal_dir: wal_dir?,
            run: run?,
            config: config?,
            config_path: config_path?,
            plain_local_listener: plain.is_some_and(|found| found.value),
        })
    }

    fn settle_version(&self, table: &Table<'_>, debian: bool) -> Result<EtcdVersion, Reported> {
        match self.version.clone()? {
            Some(found) if debian && found.written => Err(table.checker().report(
                mistake(
                    found.span,
                    format!(
                        "`{}` cannot be set with source = \"debian\": the suite has only one version",
                        table.path(&keys::VERSION)
                    ),
                )
                .label("determined by the suite")
                .help("remove it, or use source = \"build\" or \"release\""),
            )),
            Some(found) => supported(table, &found),
            None => supported(table, &table.get(&keys::VERSION)?),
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
fn or_unless<T: Clone>(
    ruled_out: bool,
    own: OptionalValue<T>,
    inherited: &OptionalValue<T>,
) -> OptionalValue<T> {
    if ruled_out {
        own
    } else {
        own_or(own, inherited)
    }
}

fn value<T: Copy>(given: &OptionalValue<T>) -> Option<T> {
    given.as_ref().ok()?.as_ref().map(|found| found.value)
}

fn is_debian(source: &OptionalValue<EtcdSourceKind>) -> bool {
    value(source) == Some(EtcdSourceKind::Debian)
}

/// Returns the effective configuration style for `config` and `run`.
fn style(
    table: &Table<'_>,
    config: &OptionalValue<ConfigStyle>,
    run: &OptionalValue<RunMode>,
) -> Option<ConfigStyle> {
    let usual = || Some(table.default_by(&keys::CONFIG, value(run)?).ok()?.value);
    value(config).or_else(usual)
}

/// Rejects `source = "release"` on architectures that have no upstream binaries.
fn released(
    table: &Table<'_>,
    source: Located<EtcdSourceKind>,
    arch: Option<Arch>,
) -> Result<EtcdSourceKind, Reported> {
    if source.value != EtcdSourceKind::Release || arch != Some(Arch::Armhf) {
        return Ok(source.value);
    }
    let message = format!(
        "`{}`: upstream does not release etcd for armhf",
        table.path(&keys::SOURCE)
    );
    Err(table.checker().report(
        mistake(source.span, message)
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
        table.path(&keys::BIN_DIR)
    );
    Err(table.checker().report(
        mistake(dir.span, message)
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
            table.path(&keys::WAL_DIR),
            path.absolute()
        );
        return Err(table.checker().report(
            mistake(table.span(), message)
                .label("not reserved for etcd's log")
                .help("choose a separate directory, such as \"/var/lib/etcd-wal\""),
        ));
    }
    if path != data && data.is_within(path.as_str()) {
        let message = format!(
            "`{}`: {} holds the data directory",
            table.path(&keys::WAL_DIR),
            path.absolute()
        );
        return Err(table.checker().report(
            mistake(table.span(), message)
                .label(format!("{} is in it", data.absolute()))
                .help("choose a separate directory, such as \"/var/lib/etcd-wal\""),
        ));
    }
    if path != data {
        return Ok(wal);
    }
    let message = format!(
        "`{}`: the write-ahead log cannot be directly in the data directory",
        table.path(&keys::WAL_DIR)
    );
    Err(table.checker().report(
        mistake(table.span(), message)
            .label("wal_dir = data_dir")
            .help("remove it to use the default path, member/wal in the data directory"),
    ))
}

/// Rejects Debian's etcd in a static pod: it needs Debian's libraries, which the container image
/// lacks.
fn standalone(
    table: &Table<'_>,
    run: &Located<RunMode>,
    debian: bool,
) -> Result<RunMode, Reported> {
    if run.value == RunMode::Service || !debian {
        return Ok(run.value);
    }
    Err(table.checker().report(
        mistake(
            run.span.clone(),
            format!(
                "`{}`: Debian's etcd cannot run in the container",
                table.path(&keys::RUN)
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
                table.path(&keys::CONFIG),
                found.value.as_str()
            );
            Err(table.checker().report(
                mistake(found.span, message)
                    .label("expected \"flags\"")
                    .help("remove it"),
            ))
        }
        Some(found) => Ok(found.value),
        None => Ok(table.default_by(&keys::CONFIG, run)?.value),
    }
}

fn supported(table: &Table<'_>, version: &Located<EtcdVersion>) -> Result<EtcdVersion, Reported> {
    let EtcdVersion { major, minor, .. } = version.value;
    if Series::of(version.value).is_some() {
        return Ok(version.value);
    }
    let known: Vec<String> = Series::ALL.iter().map(ToString::to_string).collect();
    let message = format!(
        "`{}`: imgbuild does not support etcd {major}.{minor}",
        table.path(&keys::VERSION)
    );
    Err(table.checker().report(
        mistake(version.span.clone(), message)
            .label(format!("expected a release of {}", known.join(", ")))
            .help("older ones no longer get security fixes; newer ones may have different options"),
    ))
}

fn settle_config_path(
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
                table.path(&keys::CONFIG_PATH)
            );
            Err(table.checker().report(
                mistake(path.span, message)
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
    let Some((owned, _)) = super::files::builders(&value) else {
        return Ok(path.with(value));
    };
    let message = format!("`{}`: /{owned} is created by imgbuild", table.path(key));
    Err(table.checker().report(
        mistake(path.span.clone(), message)
            .label("cannot be used for etcd")
            .help("remove it to use the default path"),
    ))
}
