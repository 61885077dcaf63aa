//! Runs the nodes' snapshot script with the image's shell and curl, against a bucket that
//! misbehaves. `updates.rs` runs it with real etcd and a real S3 server.

use crate::support::nodes::sandbox::Sandbox;
use crate::support::run;
use crate::support::servers::wire::{Request, write_head};
use std::collections::BTreeSet;
use std::io::BufReader;
use std::os::unix::net::{UnixListener, UnixStream};
use std::sync::{Arc, Mutex};

const DIR: &str = "/var/snapshots";
const ETCDCTL: &str = r#"
case "$1" in
    endpoint) echo '[{"Status":{"dbSize":1048576,"leader":1}}]' ;;
    snapshot) head -c 1048576 /dev/zero >"$3" ;;
esac
"#;

struct Bucket {
    upload_status: u16,
    objects: BTreeSet<String>,
}

fn serve(mut stream: &UnixStream, bucket: &Mutex<Bucket>) {
    let request = Request::read(&mut BufReader::new(stream)).unwrap();
    let name = request.target.trim_start_matches('/');
    let mut bucket = bucket.lock().unwrap();
    let status = match (request.method.as_str(), bucket.upload_status) {
        ("DELETE", _) => {
            bucket.objects.remove(name);
            204
        }
        (_, 200) => {
            bucket.objects.insert(name.to_owned());
            200
        }
        (_, status) => status,
    };
    write_head(&mut stream, status, &[], 0).unwrap();
}

struct Member {
    node: Sandbox,
    bucket: Arc<Mutex<Bucket>>,
}

impl Member {
    /// Returns a member that keeps three snapshots, and has taken them in the years 2031 to 2033.
    fn new() -> Self {
        let node = Sandbox::empty();
        node.stub("etcdctl", ETCDCTL);
        node.sh(&format!(
            "mount -o remount,size=200M /var; mkdir {DIR}; cp /usr/bin/date /opt/date; cp -rL /overlays/etcd/snapshot /overlays/etcd/snapshot.d /opt/"
        ));
        node.stub("date", r#"exec /opt/date -d "$YEAR-01-01Z" "$@""#);
        node.write("/opt/s3", "unix-socket = /run/s3\nheader = Expect:\n");
        let listener = UnixListener::bind(node.path("/run/s3")).unwrap();
        let bucket = Arc::new(Mutex::new(Bucket {
            upload_status: 200,
            objects: BTreeSet::new(),
        }));
        let served = Arc::clone(&bucket);
        std::thread::spawn(move || {
            for stream in listener.incoming() {
                serve(&stream.unwrap(), &served);
            }
        });
        let member = Self { node, bucket };
        for year in 2031..=2033 {
            assert_eq!(member.snapshot(year), Ok(()));
        }
        member
    }

    fn snapshot(&self, year: u16) -> Result<(), String> {
        let script = format!("YEAR={year} /opt/snapshot {DIR} 3 http://localhost");
        let output = run(&mut self.node.script(&script));
        if output.status.success() {
            Ok(())
        } else {
            Err(String::from_utf8_lossy_owned(output.stderr))
        }
    }

    fn answer_uploads_with(&self, status: u16) {
        self.bucket.lock().unwrap().upload_status = status;
    }

    fn local_years(&self) -> Vec<u16> {
        years(self.node.sh(&format!("ls {DIR}")).lines())
    }

    fn remote_years(&self) -> Vec<u16> {
        let bucket = self.bucket.lock().unwrap();
        years(bucket.objects.iter().map(String::as_str))
    }
}

fn years<'a>(names: impl Iterator<Item = &'a str>) -> Vec<u16> {
    names.map(|name| name[..4].parse().unwrap()).collect()
}

#[test]
fn failed_uploads_keep_the_old_copies_and_are_retried() {
    for status in [301, 307, 403] {
        let member = Member::new();
        member.answer_uploads_with(status);
        for year in 2034..=2037 {
            let error = member.snapshot(year).unwrap_err();
            assert!(error.contains(&status.to_string()), "{error}");
            assert_eq!(member.remote_years(), [2031, 2032, 2033]);
        }
        member.answer_uploads_with(200);
        assert_eq!(member.snapshot(2038), Ok(()));
        assert_eq!(member.remote_years(), [2036, 2037, 2038]);
        assert_eq!(member.local_years(), [2036, 2037, 2038]);
    }
}

#[test]
fn new_snapshot_is_kept_when_the_clock_is_behind() {
    let member = Member::new();
    assert_eq!(member.snapshot(2020), Ok(()));
    assert_eq!(member.local_years(), [2020, 2032, 2033]);
    assert_eq!(member.remote_years(), [2020, 2032, 2033]);
}

#[test]
fn earlier_snapshots_are_uploaded_if_a_new_one_does_not_fit() {
    let member = Member::new();
    member.answer_uploads_with(403);
    member.snapshot(2034).unwrap_err();
    member.answer_uploads_with(200);
    member.node.sh("mount -o remount,size=4M /var");
    let error = member.snapshot(2035).unwrap_err();
    assert!(error.contains("not enough space"), "{error}");
    assert_eq!(member.local_years(), [2032, 2033, 2034]);
    assert_eq!(member.remote_years(), [2032, 2033, 2034]);
}

/// `diagnosis/mod.rs` has members that really disagree.
#[test]
fn doubt_deletes_no_earlier_snapshot_or_copy() {
    let member = Member::new();
    member.node.write(
        "/opt/snapshot.d/compare",
        "compare_data() { verdict=doubt; }\n",
    );
    for year in 2034..=2037 {
        let report = member.snapshot(year).unwrap_err();
        assert!(report.contains("earlier snapshots are kept"), "{report}");
    }
    let all = [2031, 2032, 2033, 2035, 2036, 2037];
    assert_eq!([member.local_years(), member.remote_years()], [all, all]);

    member.node.sh("mount -o remount,size=22016k /var");
    member.snapshot(2038).unwrap_err();
    assert_eq!(member.local_years(), [2031, 2032, 2033, 2037, 2038]);
}

#[test]
fn doubt_ends_when_the_data_is_too_large_to_compare() {
    let member = Member::new();
    let decide = |verdict: &str| {
        let script = format!("compare_data() {{ verdict={verdict}; }}\n");
        member.node.write("/opt/snapshot.d/compare", &script);
    };
    decide("doubt");
    member.snapshot(2034).unwrap_err();
    decide("large");
    assert_eq!(member.snapshot(2035), Ok(()));
    let newest = [2033, 2034, 2035];
    assert_eq!([member.local_years(), member.remote_years()], [newest; 2]);
}
