//! The connection to a rescue system. It uses the user's ssh and its settings, except for host keys.

use imgbuild_base::{AnyError, Failure, Untrusted, quoted};
use imgbuild_engine::output::{TemporaryDir, private_socket_dir};
use std::io::{self, Write as _};
use std::path::PathBuf;
use std::process::{Child, Command, Output, Stdio};

/// ssh's exit status if the connection fails (ssh(1)).
const SSH_FAILURE: i32 = 255;

/// A host has one key of each of these kinds. The first that it has is shown to the user.
const KEY_ALGORITHMS: [&str; 3] = [
    "ssh-ed25519",
    "ecdsa-sha2-nistp256,ecdsa-sha2-nistp384,ecdsa-sha2-nistp521",
    "rsa-sha2-512,rsa-sha2-256",
];

/// These take precedence over the user's settings. Only the confirmed key may identify the host.
const FIXED_OPTIONS: [&str; 11] = [
    "GlobalKnownHostsFile=/dev/null",
    "KnownHostsCommand=none",
    "VerifyHostKeyDNS=no",
    "NoHostAuthenticationForLocalhost=no",
    "HostKeyAlias=rescue-system",
    "CheckHostIP=no",
    "UpdateHostKeys=no",
    "ForwardAgent=no",
    "ClearAllForwardings=yes",
    "RemoteCommand=none",
    "RequestTTY=no",
];

const DEFAULT_OPTIONS: [&str; 3] = [
    "ConnectTimeout=60",
    "ServerAliveInterval=30",
    "LogLevel=ERROR",
];

const AS_ROOT: &str = r#"[ "$(id -u)" = 0 ] || set -- sudo -n "$@"; exec "$@""#;
/// Runs the first `$1` bytes of standard input, and leaves the rest to them. Dropbear accepts only
/// commands of up to 9000 bytes.
const RUN_INPUT: &str =
    r#"script=$(dd bs="$1" count=1 iflag=fullblock status=none) && eval "$script""#;
const REBOOT: &str = include_str!("../../../../overlays/install/reboot");

/// A machine with an unconfirmed identity.
#[derive(Debug)]
pub struct UnverifiedHost {
    name: String,
    options: Vec<String>,
    dir: TemporaryDir,
}

#[derive(Debug)]
pub struct HostKey {
    /// `SHA256:…`, as `ssh-keygen -l` prints it.
    pub fingerprint: String,
    /// For example, `ed25519`.
    pub kind: String,
    known_hosts: PathBuf,
}

fn missing_ssh_error(error: io::Error) -> AnyError {
    let error = Failure::Other.error(error).while_doing("cannot run ssh");
    error.hint("install OpenSSH's client (Debian: openssh-client)")
}

fn format_stderr(output: &Output) -> String {
    let text = String::from_utf8_lossy(&output.stderr);
    let lines: Vec<String> = text
        .lines()
        .map(|line| Untrusted(line.trim()).to_string())
        .collect();
    if lines.is_empty() {
        output.status.to_string()
    } else {
        lines.join("; ")
    }
}

impl UnverifiedHost {
    /// `name` and `options` have the syntax of ssh's destination and of its `-o`.
    pub fn new(name: &str, options: &[String]) -> Result<Self, AnyError> {
        Ok(Self {
            name: name.to_owned(),
            options: options.to_vec(),
            dir: private_socket_dir("imgbuild-")?,
        })
    }

    /// For each option, ssh uses the first value.
    fn ssh_command(&self, arguments: &[&str]) -> Command {
        let mut ssh = Command::new("ssh");
        ssh.args(arguments);
        let users = self.options.iter().map(String::as_str);
        for option in FIXED_OPTIONS
            .into_iter()
            .chain(users)
            .chain(DEFAULT_OPTIONS)
        {
            ssh.args(["-o", option]);
        }
        ssh.args(["--", &self.name]).stdin(Stdio::null());
        ssh
    }

    /// Fetches the host's key with the `expected` fingerprint, or else its preferred key. This does
    /// not log in. Unlike ssh-keyscan, it follows the user's aliases and jump hosts.
    pub fn host_key(&self, expected: Option<&str>) -> Result<HostKey, AnyError> {
        let mut found = Vec::new();
        for (number, algorithms) in KEY_ALGORITHMS.into_iter().enumerate() {
            let file = self.dir.path().join(format!("known-hosts-{number}"));
            let mut ssh = self.ssh_command(&[
                &format!("-oUserKnownHostsFile=\"{}\"", file.display()),
                &format!("-oHostKeyAlgorithms={algorithms}"),
                "-oStrictHostKeyChecking=accept-new",
                "-oPreferredAuthentications=none",
                "-oControlPath=none",
                "-oLogLevel=INFO",
            ]);
            let output = ssh.arg("true").output().map_err(missing_ssh_error)?;
            if file.exists() {
                let key = HostKey::read(file)?;
                if expected.is_none_or(|expected| expected == key.fingerprint) {
                    return Ok(key);
                }
                found.push(key.fingerprint);
            } else if !format_stderr(&output).contains("no matching host key") {
                return Err(self.connection_error(&output));
            }
        }
        let error = Failure::Verify.error(format!(
            "{} does not have the expected host key, but [{}]",
            self.name,
            found.join(", ")
        ));
        Err(error.hint(
            "check the address. A rescue system may have new keys after each boot: read the fingerprint on its \
             console or at your provider, and pass it with --host-key",
        ))
    }

    fn connection_error(&self, output: &Output) -> AnyError {
        let text = format!(
            "the connection to {} failed: {}",
            self.name,
            format_stderr(output)
        );
        Failure::Device.error(text).hint(
            "check that the rescue system is running and accepts your ssh key, then run the same command again",
        )
    }

    /// Accepts the machine with this key, and no other, as the recipient of a node's private keys.
    pub fn trust(self, key: HostKey) -> RescueSystem {
        RescueSystem {
            destination: self,
            key,
        }
    }
}

impl HostKey {
    fn read(known_hosts: PathBuf) -> Result<Self, AnyError> {
        let mut keygen = Command::new("ssh-keygen");
        let output = keygen
            .arg("-lf")
            .arg(&known_hosts)
            .output()
            .map_err(missing_ssh_error)?;
        let text = String::from_utf8_lossy(&output.stdout);
        let [_, fingerprint, _, kind] = text.split_whitespace().collect::<Vec<_>>()[..] else {
            return Err(Failure::Other.error(format!(
                "cannot read the host key: {}",
                format_stderr(&output)
            )));
        };
        Ok(Self {
            fingerprint: fingerprint.to_owned(),
            kind: kind.trim_matches(['(', ')']).to_lowercase(),
            known_hosts,
        })
    }
}

/// A machine with a confirmed host key. All commands share a connection, so that ssh asks for a
/// password only once.
#[derive(Debug)]
pub struct RescueSystem {
    destination: UnverifiedHost,
    key: HostKey,
}

impl RescueSystem {
    fn control_path(&self) -> String {
        let socket = self.destination.dir.path().join("s");
        format!("-oControlPath=\"{}\"", socket.display())
    }

    /// Starts a script as root, with pipes for its input and outputs.
    pub(super) fn spawn_script(
        &self,
        script: &str,
        arguments: &[String],
    ) -> Result<Child, AnyError> {
        let mut ssh = self.destination.ssh_command(&[
            &format!(
                "-oUserKnownHostsFile=\"{}\"",
                self.key.known_hosts.display()
            ),
            "-oStrictHostKeyChecking=yes",
            &self.control_path(),
            "-oControlMaster=auto",
            "-oControlPersist=120",
        ]);
        let arguments: Vec<String> = arguments.iter().map(quoted).collect();
        // The braces keep a truncated script from running. `echo` ends the line of a login shell's
        // greeting.
        let text = format!("{{\necho\nset -- {}\n{script}\n}}", arguments.join(" "));
        ssh.args(["sh", "-c", AS_ROOT, "sh", "sh", "-c", RUN_INPUT, "imgbuild"].map(quoted));
        ssh.arg(text.len().to_string());
        ssh.stdin(Stdio::piped())
            .stdout(Stdio::piped())
            .stderr(Stdio::piped());
        let mut child = ssh.spawn().map_err(missing_ssh_error)?;
        if let Some(input) = &mut child.stdin {
            // If ssh stops reading, it reports why.
            let _ = input.write_all(text.as_bytes());
        }
        Ok(child)
    }

    pub(super) fn run_script(
        &self,
        script: &str,
        arguments: &[String],
    ) -> Result<Output, AnyError> {
        self.spawn_script(script, arguments)?
            .wait_with_output()
            .map_err(missing_ssh_error)
    }

    /// Explains why a script has failed.
    pub(super) fn script_error(&self, output: &Output) -> AnyError {
        if output.status.code() == Some(SSH_FAILURE) {
            return self.destination.connection_error(output);
        }
        let error = Failure::Device.error(format!(
            "{}: {}",
            self.destination.name,
            format_stderr(output)
        ));
        error.hint(
            "log in as root, or as a user who may use sudo without a password, on a Linux system",
        )
    }

    pub fn reboot(self) -> Result<(), AnyError> {
        let output = self.run_script(REBOOT, &[])?;
        let has_begun = String::from_utf8_lossy(&output.stdout).contains("rebooting");
        match output.status.code() {
            Some(0 | SSH_FAILURE) if has_begun => Ok(()),
            _ => Err(self
                .script_error(&output)
                .while_doing("the node is installed, but rebooting failed")
                .hint("restart the machine yourself, then run `imgbuild status NAME`")),
        }
    }
}

impl Drop for RescueSystem {
    fn drop(&mut self) {
        // It fails if no connection is open.
        let _ = self
            .destination
            .ssh_command(&[&self.control_path(), "-Oexit"])
            .output();
    }
}
