use crate::GoLock;
use crate::environment;
use crate::packages::{LIST, Packages};
use crate::retry::{DownloadFailure, RetryPolicy};
use imgbuild_base::{AnyError, Arch, Failure};
use serde::Deserialize;
use serde::de::DeserializeOwned;
use std::collections::BTreeMap;
use std::io;
use std::path::{Path, PathBuf};
use std::process::{Command, Output, Stdio};

/// Go settings that control where modules come from. The user's values are preserved.
const SETTINGS: [&str; 8] = [
    "GOPROXY",
    "GONOPROXY",
    "GOSUMDB",
    "GONOSUMDB",
    "GOPRIVATE",
    "GOINSECURE",
    "GOVCS",
    "GOAUTH",
];

/// A `go` command that downloads with the user's Go settings. It never compiles anything.
#[derive(Clone, Debug)]
pub struct HostGo {
    go: PathBuf,
    settings: BTreeMap<String, String>,
}

/// A downloaded module, as printed by `go mod download -json`.
#[derive(Clone, Debug, Deserialize)]
#[serde(rename_all = "PascalCase")]
pub(crate) struct DownloadedModule {
    pub(crate) zip: PathBuf,
    pub(crate) sum: String,
    /// The extracted files.
    pub(crate) dir: PathBuf,
}

/// A module whose `go.mod` has been downloaded.
#[derive(Clone, Debug, Deserialize)]
#[serde(rename_all = "PascalCase")]
pub(crate) struct FoundModule {
    pub(crate) path: String,
    pub(crate) version: String,
    pub(crate) go_mod: PathBuf,
}

#[derive(Deserialize)]
#[serde(rename_all = "PascalCase")]
struct MissingModule {
    error: String,
}

impl HostGo {
    /// Finds `go` in `PATH`. Returns `None` if it is missing or fails to run.
    pub fn find() -> Option<Self> {
        Self::at(&which::which("go").ok()?).ok()
    }

    /// Uses the given `go` binary and reads the user's settings through it.
    pub fn at(go: &Path) -> Result<Self, AnyError> {
        let mut command = Command::new(go);
        command.args(["env", "-json"]).args(SETTINGS);
        command.env("GOTOOLCHAIN", "local").current_dir("/");
        let text = run_for_stdout(&mut command, "env")?;
        let settings = parse_json(&text, "env")?;
        Ok(Self {
            go: go.to_owned(),
            settings,
        })
    }

    /// Returns a copy that runs a different binary, such as a pinned `go` instead of the host's.
    pub fn with_binary(&self, go: &Path) -> Self {
        Self {
            go: go.to_owned(),
            settings: self.settings.clone(),
        }
    }

    /// Returns a copy that only downloads from a local module cache.
    pub(crate) fn with_local_cache(&self, download: &Path) -> Self {
        let proxy = format!("file://{}", download.display());
        let settings = [("GOPROXY", proxy.as_str()), ("GOSUMDB", "off")];
        let own = |(name, value): (&str, &str)| (name.to_owned(), value.to_owned());
        Self {
            go: self.go.clone(),
            settings: settings.map(own).into(),
        }
    }

    /// Creates a command in `cwd` with its module cache, build cache and state under `home`. It
    /// inherits none of the user's flags or build settings.
    pub(crate) fn command(&self, home: &Path, cwd: &Path, flags: &str) -> Command {
        let mut command = Command::new(&self.go);
        command
            .env_clear()
            .envs(environment::inherited_variables())
            .envs(self.settings.iter().filter(|(_, value)| !value.is_empty()))
            .env("GOENV", "off")
            .env("GOFLAGS", format!("-modcacherw {flags}").trim_end())
            .env("GOTOOLCHAIN", "local")
            .env("GOWORK", "off")
            .env("GO111MODULE", "on")
            .env("CGO_ENABLED", "0")
            .env("GOPATH", home.join("path"))
            .env("GOMODCACHE", home.join("mod"))
            .env("GOCACHE", home.join("cache"))
            .current_dir(cwd);
        command
    }

    /// Downloads modules given as `path@version` into the module cache under `home`. Go verifies
    /// them against the checksum database.
    pub(crate) fn download(
        &self,
        home: &Path,
        modules: &[String],
    ) -> Result<Vec<DownloadedModule>, AnyError> {
        let (output, what) = self.mod_download(home, modules)?;
        json_stream(&stdout_or_error(output, &what)?)
            .map_err(|error| invalid_json_error(&what, error))
    }

    /// Downloads the `go.mod` files of modules given as `path@version`, and returns their paths.
    ///
    /// This also works for modules that require a newer Go. `go` rejects those, but only after
    /// downloading and verifying their `go.mod`, and it still prints the file's path
    /// (`cmd/go/internal/modcmd/download.go`, `DownloadModule`).
    pub(crate) fn download_go_mods(
        &self,
        home: &Path,
        modules: &[String],
    ) -> Result<Vec<PathBuf>, AnyError> {
        let (output, what) = self.mod_download(home, modules)?;
        match json_stream::<FoundModule>(&output.stdout) {
            Ok(found) if found.len() == modules.len() => {
                Ok(found.into_iter().map(|module| module.go_mod).collect())
            }
            _ => Err(command_error(output, &what)),
        }
    }

    /// Resolves `path@query` like [`Self::download_go_mods`]. The inner error is `go`'s reason why
    /// the module is unavailable.
    pub(crate) fn find_module(
        &self,
        home: &Path,
        module: &str,
    ) -> Result<Result<FoundModule, String>, AnyError> {
        let (output, _) = self.mod_download(home, &[module.to_owned()])?;
        Ok(serde_json::from_slice(&output.stdout).map_err(|_| {
            match serde_json::from_slice(&output.stdout) {
                Ok(MissingModule { error }) => error,
                Err(_) => last_lines(&output.stderr),
            }
        }))
    }

    /// Runs `go mod download -json`. Returns its output, even on failure, and the command line for
    /// use in error messages.
    fn mod_download(&self, home: &Path, modules: &[String]) -> Result<(Output, String), AnyError> {
        let mut command = self.command(home, home, "");
        command.args(["mod", "download", "-json"]).args(modules);
        let what = format!("mod download {}", modules.join(" "));
        Ok((run_with_retries(&mut command, home)?, what))
    }

    /// Parses the `go.mod` in `dir` using `go mod edit -json`.
    pub(crate) fn read_go_mod<T: DeserializeOwned>(
        &self,
        home: &Path,
        dir: &Path,
    ) -> Result<T, AnyError> {
        let mut command = self.command(home, dir, "");
        let text = run_for_stdout(command.args(["mod", "edit", "-json"]), "mod edit")?;
        parse_json(&text, "mod edit")
    }

    /// Downloads the dependencies of a main module's programs for all architectures.
    pub(crate) fn download_dependencies(
        &self,
        home: &Path,
        source: &Path,
        tags: &[String],
        programs: &[&str],
    ) -> Result<(), AnyError> {
        for arch in Arch::ALL {
            let mut command = self.list_command(home, source, "-mod=readonly", arch, tags);
            let listed = list_packages(command.arg("-deps").args(programs), home)?;
            // A program need not support every architecture.
            let mut supported = listed.0.iter().filter(|package| !package.is_excluded());
            if let Some(error) = supported.find_map(|package| package.error()) {
                return Err(Failure::Other.error(format!("go list -deps failed: {error}")));
            }
        }
        Ok(())
    }

    /// Adds the dependencies of `programs` on all architectures to the main module's `go.mod` and
    /// `go.sum`. Unlike `go mod tidy`, this ignores tests and other operating systems.
    pub(crate) fn add_requirements(
        &self,
        home: &Path,
        source: &Path,
        tags: &[String],
        programs: &[&str],
    ) -> Result<(), AnyError> {
        for arch in Arch::ALL {
            let mut command = self.list_command(home, source, "-mod=mod", arch, tags);
            let listed = list_packages(command.arg("-deps").args(programs), home)?;
            let mut unavailable = listed.0.iter().filter(|one| one.dir.as_os_str().is_empty());
            if let Some(error) = unavailable.find_map(|package| package.error()) {
                return Err(Failure::Fetch.error(error));
            }
        }
        Ok(())
    }

    /// Creates a `go list` command for [`list_packages`].
    pub(crate) fn list_command(
        &self,
        home: &Path,
        source: &Path,
        flags: &str,
        arch: Arch,
        tags: &[String],
    ) -> Command {
        let mut command = self.command(home, source, flags);
        command.env("GOOS", "linux").env("GOARCH", arch.goarch());
        command.args(LIST).arg("-buildvcs=false");
        command.arg(format!("-tags={}", tags.join(",")));
        command
    }
}

/// Runs a command from [`HostGo::list_command`].
pub(crate) fn list_packages(command: &mut Command, home: &Path) -> Result<Packages, AnyError> {
    Packages::parse(&run_download(command, home, "list")?)
}

/// Writes the lock's main module into a directory.
pub(crate) fn write_main_module(lock: &GoLock, dir: &Path) -> io::Result<()> {
    fs_err::create_dir_all(dir)?;
    fs_err::write(dir.join("go.mod"), &lock.go_mod)?;
    fs_err::write(dir.join("go.sum"), lock.go_sum.to_string())
}

pub(crate) fn run_for_stdout(command: &mut Command, what: &str) -> Result<Vec<u8>, AnyError> {
    let output = command
        .stdin(Stdio::null())
        .output()
        .map_err(|source| start_error(command, source))?;
    stdout_or_error(output, what)
}

/// Like [`run_for_stdout`], but for a [`HostGo::command`] that downloads into the cache under `home`.
pub(crate) fn run_download(
    command: &mut Command,
    home: &Path,
    what: &str,
) -> Result<Vec<u8>, AnyError> {
    stdout_or_error(run_with_retries(command, home)?, what)
}

fn run_with_retries(command: &mut Command, home: &Path) -> Result<Output, AnyError> {
    RetryPolicy::MODULE_PROXY
        .run(command, home)
        .map_err(|source| start_error(command, source))?
        .map_err(DownloadFailure::into_error)
}

fn start_error(command: &Command, error: io::Error) -> AnyError {
    let go = command.get_program().to_string_lossy();
    let error = Failure::Other.error(error);
    error.while_doing(format!("starting {go}"))
}

fn invalid_json_error(what: &str, error: serde_json::Error) -> AnyError {
    let error = Failure::Other.error(error);
    error.while_doing(format!("go {what} printed invalid JSON"))
}

fn stdout_or_error(output: Output, what: &str) -> Result<Vec<u8>, AnyError> {
    if output.status.success() {
        return Ok(output.stdout);
    }
    Err(command_error(output, what))
}

fn command_error(output: Output, what: &str) -> AnyError {
    // With -json, errors are printed to standard output.
    let message = [output.stderr, output.stdout].concat();
    let (status, message) = (output.status, last_lines(&message));
    Failure::Other.error(format!("go {what} failed ({status}): {message}"))
}

/// Returns the last lines of a program's output, for error messages.
pub(crate) fn last_lines(text: &[u8]) -> String {
    let text = String::from_utf8_lossy(text);
    let lines: Vec<&str> = text.trim().lines().collect();
    lines[lines.len().saturating_sub(20)..].join("\n")
}

fn parse_json<'a, T: Deserialize<'a>>(text: &'a [u8], what: &str) -> Result<T, AnyError> {
    serde_json::from_slice(text).map_err(|error| invalid_json_error(what, error))
}

fn json_stream<T: DeserializeOwned>(text: &[u8]) -> serde_json::Result<Vec<T>> {
    serde_json::Deserializer::from_slice(text)
        .into_iter()
        .collect()
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::dirhash::tests::zip_of;
    use crate::stall::StallTimeout;
    use std::assert_matches;
    use std::io::{BufRead as _, BufReader, Write as _};
    use std::net::TcpListener;
    use std::time::Duration;

    /// Starts a proxy that serves one module and returns its URL. The archive is sent in chunks
    /// with a pause after each, and stalls after `pieces` chunks. Its first `cuts` transfers break off.
    fn proxy(pause: Duration, pieces: usize, mut cuts: usize) -> String {
        let listener = TcpListener::bind("127.0.0.1:0").unwrap();
        let address = format!("http://{}", listener.local_addr().unwrap());
        // Hex digests compress to half their size, which still leaves more than four chunks.
        let noise: Vec<String> = (0..128_u8)
            .map(|at| imgbuild_base::Digest::of(&[at]).to_string())
            .collect();
        let noise = noise.concat();
        let archive = zip_of(&[("example.org/m@v1.0.0/noise", noise.as_bytes())]);
        assert!(archive.len() > 4096, "{} bytes", archive.len());
        std::thread::spawn(move || {
            for stream in listener.incoming() {
                let mut stream = stream.unwrap();
                let mut lines = BufReader::new(stream.try_clone().unwrap()).lines();
                let wanted = lines.next().unwrap().unwrap();
                lines.by_ref().map_while(Result::ok).find(String::is_empty);
                let body = match wanted.split(' ').nth(1) {
                    Some("/example.org/m/@v/v1.0.0.info") => br#"{"Version":"v1.0.0"}"#.to_vec(),
                    Some("/example.org/m/@v/v1.0.0.mod") => b"module example.org/m\n".to_vec(),
                    _ => archive.clone(),
                };
                let head = format!(
                    "HTTP/1.1 200 OK\r\nConnection: close\r\nContent-Length: {}\r\n\r\n",
                    body.len()
                );
                stream.write_all(head.as_bytes()).unwrap();
                if body == archive && cuts > 0 {
                    cuts -= 1;
                    stream.write_all(&body[..1024]).unwrap();
                    continue;
                }
                std::thread::spawn(move || {
                    for (at, piece) in body.chunks(1024).enumerate() {
                        if at >= pieces {
                            std::thread::sleep(Duration::from_mins(1));
                        }
                        if stream.write_all(piece).is_err() {
                            return;
                        }
                        if body.len() > 1024 {
                            std::thread::sleep(pause);
                        }
                    }
                });
            }
        });
        address
    }

    /// Runs a real `go` download against `proxy` with a short stall timeout.
    fn downloaded(proxy: &str) -> Result<Output, DownloadFailure> {
        let patience = RetryPolicy {
            stall: StallTimeout {
                silence: Duration::from_secs(3),
            },
            pause: Duration::ZERO,
            ..RetryPolicy::MODULE_PROXY
        };
        let home = tempfile::tempdir().unwrap();
        let go = HostGo::find().expect("go is installed");
        let mut command = go.command(home.path(), home.path(), "");
        command
            .env("GOPROXY", proxy)
            .env("GOSUMDB", "off")
            .env("NO_PROXY", "127.0.0.1")
            .args(["mod", "download", "-json", "example.org/m@v1.0.0"]);
        patience.run(&mut command, home.path()).unwrap()
    }

    #[test]
    fn downloads_go_mod_of_module_requiring_newer_go() {
        const GO_MOD: &str = "module example.org/m\n\ngo 1.999.0\n";
        let proxy = tempfile::tempdir().unwrap();
        let dir = proxy.path().join("example.org/m/@v");
        fs_err::create_dir_all(&dir).unwrap();
        fs_err::write(dir.join("v1.0.0.info"), r#"{"Version":"v1.0.0"}"#).unwrap();
        fs_err::write(dir.join("v1.0.0.mod"), GO_MOD).unwrap();
        let archive = zip_of(&[("example.org/m@v1.0.0/go.mod", GO_MOD.as_bytes())]);
        fs_err::write(dir.join("v1.0.0.zip"), archive).unwrap();
        let go = HostGo::find().expect("go is installed");
        let go = go.with_local_cache(proxy.path());
        let home = tempfile::tempdir().unwrap();
        let mut modules = vec!["example.org/m@v1.0.0".to_owned()];

        let error = go.download(home.path(), &modules).unwrap_err();
        assert!(error.to_string().contains("requires go"), "{error}");
        let paths = go.download_go_mods(home.path(), &modules).unwrap();
        assert_eq!(fs_err::read_to_string(&paths[0]).unwrap(), GO_MOD);

        modules.push("example.org/missing@v1.0.0".to_owned());
        let error = go.download_go_mods(home.path(), &modules).unwrap_err();
        assert!(error.to_string().contains("no such file"), "{error}");
    }

    #[test]
    fn waits_for_a_slow_proxy_but_not_a_stalled_one() {
        let slow = downloaded(&proxy(Duration::from_secs(1), usize::MAX, 0)).unwrap();
        assert!(slow.status.success(), "{}", last_lines(&slow.stdout));
        let stalled = downloaded(&proxy(Duration::ZERO, 2, 0));
        assert_matches!(stalled, Err(DownloadFailure::Silent(_)));
    }

    #[test]
    fn repeats_a_broken_transfer_a_few_times() {
        let output = downloaded(&proxy(Duration::ZERO, usize::MAX, 3)).unwrap();
        assert!(output.status.success(), "{}", last_lines(&output.stdout));
        let failure = downloaded(&proxy(Duration::ZERO, usize::MAX, 20)).unwrap_err();
        let error = failure.into_error().to_string();
        assert!(error.contains("v1.0.0.zip\": unexpected EOF"), "{error}");
    }
}
