//! Permissions of files that hold secrets.

use imgbuild_base::{Events, quoted};
use std::os::unix::fs::PermissionsExt;
use std::path::Path;

/// Warns if a secret file is accessible to other users, and suggests the command to fix it. Ignores
/// pipes and devices.
pub fn warn_if_shared(path: &Path, events: &Events) {
    let Ok(about) = fs_err::metadata(path) else {
        return;
    };
    if about.is_file() && about.permissions().mode() & 0o077 != 0 {
        events.warn(format!(
            "other users can read {}, which contains a secret: run chmod 600 {}",
            path.display(),
            quote_operand(path)
        ));
    }
}

/// Quotes a path for a shell, so that no command takes it for an option.
pub fn quote_operand(path: &Path) -> String {
    if path.as_os_str().as_encoded_bytes().starts_with(b"-") {
        quoted(Path::new(".").join(path))
    } else {
        quoted(path)
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use imgbuild_base::event::Event;
    use std::sync::mpsc;

    fn warnings(path: &Path) -> Vec<String> {
        let (sender, message) = mpsc::channel();
        let events = Events::new(move |event| sender.send(event).unwrap());
        warn_if_shared(path, &events);
        drop(events);
        message
            .into_iter()
            .filter_map(|event| match event {
                Event::Warning(text) => Some(text),
                _ => None,
            })
            .collect()
    }

    /// Users paste the command from the warning into a shell.
    #[test]
    fn suggested_command_fixes_permissions() {
        let dir = tempfile::tempdir().unwrap();
        let path = dir.path().join("my own's.secret");
        fs_err::write(&path, "x").unwrap();
        for mode in [0o644, 0o640, 0o620] {
            let shared = std::fs::Permissions::from_mode(mode);
            fs_err::set_permissions(&path, shared).unwrap();
            let [warning] = &warnings(&path)[..] else {
                panic!("one warning for {mode:o}");
            };
            let (_, command) = warning.split_once("run ").unwrap();
            let status = std::process::Command::new("sh")
                .args(["-c", command])
                .status();
            assert!(status.unwrap().success(), "{command}");
            assert_eq!(warnings(&path), [""; 0]);
        }
        assert_eq!(warnings(Path::new("/dev/null")), [""; 0]);
    }
}
