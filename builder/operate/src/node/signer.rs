//! A minimal ssh agent (`IdentityAgent` in ssh_config(5)), so that the private key never leaves
//! this process's memory.

use imgbuild_pki::SshAgent;
use std::io::{self, ErrorKind, Read, Write};
use std::os::unix::net::{UnixListener, UnixStream};
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::Duration;

const SOCKET: &str = "agent";

/// Maximum request size. A request holds only a public key and the data to sign.
const MAX_REQUEST: usize = 64 << 10;

/// Idle timeout of a connection to the agent.
const IDLE_TIMEOUT: Duration = Duration::from_mins(2);

/// The agent's socket. Signing stops when it is dropped.
#[derive(Debug)]
pub(super) struct SigningSocket {
    socket: PathBuf,
    has_ended: Arc<AtomicBool>,
}

impl SigningSocket {
    /// Serves `agent` on a socket in `dir`, which must be private to this user.
    pub(super) fn start(agent: SshAgent, dir: &Path) -> io::Result<Self> {
        let socket = dir.join(SOCKET);
        let listener = UnixListener::bind(&socket)?;
        let has_ended = Arc::new(AtomicBool::new(false));
        let ended = Arc::clone(&has_ended);
        let agent = Arc::new(agent);
        std::thread::spawn(move || {
            for stream in listener.incoming() {
                if ended.load(Ordering::SeqCst) {
                    return;
                }
                let agent = Arc::clone(&agent);
                // A client that disconnects during a request needs no reply.
                std::thread::spawn(move || {
                    stream.and_then(|stream| serve_connection(&agent, stream))
                });
            }
        });
        Ok(Self { socket, has_ended })
    }

    pub(super) fn socket(&self) -> &Path {
        &self.socket
    }
}

impl Drop for SigningSocket {
    fn drop(&mut self) {
        self.has_ended.store(true, Ordering::SeqCst);
        // Unblock the accept loop.
        let _ = UnixStream::connect(&self.socket);
    }
}

fn serve_connection(agent: &SshAgent, mut stream: UnixStream) -> io::Result<()> {
    stream.set_read_timeout(Some(IDLE_TIMEOUT))?;
    loop {
        let mut length = [0; 4];
        stream.read_exact(&mut length)?;
        let length = u32::from_be_bytes(length) as usize;
        if length > MAX_REQUEST {
            return Err(ErrorKind::InvalidData.into());
        }
        let mut message = vec![0; length];
        stream.read_exact(&mut message)?;
        let answer = agent.answer(&message);
        let length = u32::try_from(answer.len()).map_err(io::Error::other)?;
        stream.write_all(&[&length.to_be_bytes(), &answer[..]].concat())?;
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use imgbuild_pki::{ClusterSecret, HostKey, KeyLabel};
    use std::process::Command;

    /// ssh-keygen signs through the agent, then verifies the signature.
    #[test]
    fn openssh_accepts_the_agents_signatures() {
        let dir = tempfile::tempdir().unwrap();
        let secret = ClusterSecret::from_bytes([3; 32]);
        let key = HostKey::derive(&secret, &KeyLabel::new(["deploy"]), "x").unwrap();
        let signer = SigningSocket::start(
            SshAgent::new(std::slice::from_ref(&key)).unwrap(),
            dir.path(),
        )
        .unwrap();
        let file = |name: &str, text: &str| {
            let path = dir.path().join(name);
            fs_err::write(&path, text).unwrap();
            path
        };
        let public = file("key.pub", key.public());
        let data = file("data", "something");
        let signers = file("signers", &format!("me {}", key.public()));
        let keygen = |words: &[&str]| {
            let mut keygen = Command::new("ssh-keygen");
            keygen.env("SSH_AUTH_SOCK", signer.socket()).args(words);
            keygen
        };
        let mut sign = keygen(&["-Y", "sign", "-n", "test", "-f"]);
        assert!(sign.arg(public).arg(&data).status().unwrap().success());
        let mut check = keygen(&["-Y", "verify", "-n", "test", "-I", "me", "-f"]);
        check
            .arg(signers)
            .arg("-s")
            .arg(dir.path().join("data.sig"));
        check.stdin(fs_err::File::open(data).unwrap().into_parts().0);
        assert!(check.status().unwrap().success());
    }
}
