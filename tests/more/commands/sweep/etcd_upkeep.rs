//! The scripts for etcd's snapshots and users. `updates.rs` and `rights.rs` run them with real etcd.

use super::harness::Scenario;
use crate::support::nodes::sandbox::Sandbox;
use crate::support::run;
use imgbuild_base::Digest;

const SNAPSHOT_ETCDCTL: &str = r#"case $1 in
    endpoint) echo '[{"Status":{"dbSize":4096,"leader":1}}]' ;;
    snapshot) echo "keys of $YEAR" >"$3" ;;
esac"#;

/// Stores objects in /bucket.
const CURL: &str = r#"set -e; file= last=
for word; do
    case $last in --upload-file) file=$word ;; esac
    case $word in http:*) object=/bucket/${word##*/} ;; esac
    last=$word
done
if [ "$file" ]; then cp "$file" "$object"; else rm -f "$object"; fi
printf '\n200 '"#;

#[test]
fn taking_a_snapshot() {
    let node = Sandbox::empty();
    node.sh("mkdir /bucket; cp /usr/bin/date /opt/date");
    node.stub("date", r#"exec /opt/date -d "$YEAR-01-01Z" "$@""#);
    node.stub("etcdctl", SNAPSHOT_ETCDCTL);
    node.stub("curl", CURL);
    let snapshot =
        |year| format!("YEAR={year} /overlays/etcd/snapshot /var/saved 2 http://localhost");
    node.sh(&format!("{} && {}", snapshot(2031), snapshot(2032)));
    Scenario::new(&node, "etcd/snapshot", &snapshot(2033))
        .remote("/bucket")
        .may_fail(
            "etcdctl endpoint status --cluster",
            "a snapshot matters most when members are down",
        )
        .backups("cat /var/saved/*.db | wc -l; cat /bucket/* | wc -l")
        // A second run adds a snapshot, so the older one may differ.
        .result(r#"for dir in /var/saved /bucket; do set -- $dir/*; echo $dir $#; cat "$2"; done"#)
        .sweep();
    assert_eq!(node.sh("cat /bucket/*"), "keys of 2032\nkeys of 2033\n");
}

#[test]
fn releasing_snapshots() {
    let node = Sandbox::empty();
    node.sh("mount -o remount,size=32M /var; mkdir -p /var/saved/.uploaded-0; cd /var/saved
        cp -rL /overlays/etcd/snapshot* /opt/; chmod 755 /opt/snapshot-release; echo DIR=$PWD >/opt/snapshot.conf
        for year in 2001 2002 2003; do fallocate -l 5M $year-01-01T000000Z.db; done");
    node.write("/var/saved/own.db", "copied by hand");
    node.stub(
        "/opt/etcd-limits",
        "echo etcd-quota 9 9 disk; echo etcd-disk 9 9 9 99000000 /var",
    );
    Scenario::new(
        &node,
        "etcd/snapshot-release",
        "/opt/snapshot-release margin",
    )
    .keeps("copied by hand")
    .may_fail("systemctl stop", "the space matters more")
    .result("ls /var/saved")
    .sweep();
    assert_eq!(node.sh("ls /var/saved"), "own.db\n");
}

/// Keeps each role and user as a file in /cluster.
const USERS_ETCDCTL: &str = r#"set -eC; cd /cluster
kind=$1 verb=$2
[ $kind != lock ] || { shift 4; exec env ETCD_LOCK_KEY=held ${SWEEP_LEADER:+LD_PRELOAD=/sweep/steps.so} "$@"; }
for word; do shift; [ "$word" != -- ] || break; done
case "$kind $verb" in
    'endpoint health') ;;
    'auth enable') true >>enabled ;;
    'auth status') [ ! -e enabled ] || echo '{"enabled":true}' ;;
    *list) ls $kind ;;
    *add) true >$kind/$1 ;;
    *delete) rm $kind/$1 ;;
    *get) cat $kind/$1 ;;
    *grant-role) echo "{\"roles\":[\"$2\"]}" >>user/$1 ;;
    *grant-permission) printf '"PermType" : %s\n"Key" : "%s"\n"RangeEnd" : ""\n' $2 $3 >>role/$1 ;;
    *) exit 1 ;;
esac"#;
const USERS: &str = "/overlays/etcd/users /opt/wanted /var/lib/etcd/member/mark";

fn member_with_users() -> Sandbox {
    let node = Sandbox::empty();
    node.stub("etcdctl", USERS_ETCDCTL);
    node.stub("sleep", "");
    node.write("/var/lib/etcd/member/snap/db", "keys");
    node.sh("mkdir -p /cluster/role /cluster/user /var/lib/etcd/member; chown -R etcd:etcd /var/lib/etcd");
    node.write(
        "/opt/wanted",
        "role root\nuser root\nhas root\nuser former\n",
    );
    node
}

#[test]
fn applying_users() {
    let node = member_with_users();
    node.sh(USERS);
    node.sh("cp /var/lib/etcd/member/mark /opt/former-mark");
    let wanted = "role root\nrole app\nkeys READ \"/a\" \"\" --prefix=false /a\n\
                  user root\nhas root\nuser app\nhas app\n";
    node.write("/opt/wanted", wanted);
    let scenario = || {
        Scenario::new(&node, "etcd/users", &format!("{USERS} >/dev/null"))
            .remote("/cluster")
            .may_fail("etcdctl endpoint health", "it is retried")
    };
    let is_mark_true =
        "[ -e /cluster/user/former ] || ! cmp /var/lib/etcd/member/mark /opt/former-mark";
    scenario()
        .always("a rollback brings the former user back", is_mark_true)
        .sweep();
    assert_eq!(node.sh("ls /cluster/user"), "app\nroot\n");
    node.write("/cluster/user/manual", "added by hand");
    scenario().keeps("added by hand").sweep();
}

#[test]
fn taking_over_the_clusters_users() {
    let node = member_with_users();
    node.stub("systemctl", "");
    let current = "role root\nuser root\nhas root\nuser current\n";
    let own = Digest::of(node.read("/opt/wanted").as_bytes());
    let sum = Digest::of(current.as_bytes());
    node.write("/cluster/user/manual", "added by hand");
    node.write("/cluster/enabled", "");
    Scenario::agent(&node, &format!("store-users {own} {sum} {sum}"))
        .input(current)
        .sweep();
    Scenario::new(&node, "etcd/users", USERS)
        .remote("/cluster")
        .may_fail("etcdctl endpoint health", "it is retried")
        .keeps("added by hand")
        .sweep();

    // Restored data has no mark.
    node.sh(&format!("rm /var/lib/etcd/member/mark; {USERS}"));
    assert_eq!(node.sh("ls /cluster/user"), "current\nroot\n");
    Scenario::agent(&node, "forget-users").sweep();
    node.sh(USERS);
    assert_eq!(node.sh("ls /cluster/user"), "former\nroot\n");
}

#[test]
fn users_mark_is_not_written_through_links() {
    let node = member_with_users();
    node.write("/srv/mark", "untouched\n");
    node.sh(&format!(
        "ln -s /srv/mark /var/lib/etcd/member/mark.new && {USERS}"
    ));
    node.sh("cd /var/lib/etcd && rm -r member && ln -s /srv member");
    let output = run(&mut node.script(USERS));
    assert_eq!(node.sh("cat /srv/*"), "untouched\n");
    assert!(!output.status.success());
}
