use super::cases::{self, assert_messages, assert_none};
use super::image::with_base;
use crate::support::scratch;
use imgbuild_cluster::live::{LiveRules, PathRule};
use imgbuild_systemd::{Quadlets, UnitEntry};
use std::collections::{BTreeMap, BTreeSet};

const DIR: &str = "etc/containers/systemd";

const GENERATE: &str = r#"
    for case in case-*; do
        rm -rf root/etc/containers/systemd root/usr/share/containers/systemd
        cp -r "$case"/* root
        mkdir "$case/out"
        chroot root /usr/lib/systemd/system-generators/podman-system-generator --no-kmsg-log \
            "/mnt/$case/out" 2>"$case/log" || touch "$case/failed"
        # Unique names let one run of systemd-analyze load them all.
        for unit in "$case"/out/*.service; do
            [ ! -f "$unit" ] || cp "$unit" "root/run/$case-${unit##*/}"
        done
    done
    chroot root sh -c 'systemd-analyze verify --man=no /run/case-*' 2>&1 | grep 'bad unit file setting'
"#;

#[test]
fn the_generator_agrees_on_services_and_errors() {
    let (dir, cases) = (
        scratch(),
        cases::parse(include_str!("quadlet-generator.txt"), DIR),
    );
    let place = |at: usize| dir.path().join(format!("case-{at}"));
    for (at, case) in cases.iter().enumerate() {
        case.write_to(&place(at));
    }
    let unloadable = with_base(dir.path(), GENERATE);
    let mut wrong = Vec::new();
    for (at, case) in cases.iter().enumerate() {
        let files: BTreeMap<String, UnitEntry> = (case.files.iter().cloned())
            .map(|(path, text)| (path, UnitEntry::File(text)))
            .collect();
        let all = Quadlets::of_system(&files);
        let error = all.iter().find_map(|file| all.check(file).err());
        let ours: BTreeSet<String> = all.iter().map(|file| file.service_name()).collect();
        let theirs: BTreeSet<String> = (fs_err::read_dir(place(at).join("out")).unwrap())
            .map(|entry| entry.unwrap().file_name().into_string().unwrap())
            .collect();
        let fails =
            place(at).join("failed").exists() || unloadable.contains(&format!("case-{at}-"));
        let agrees = match (&error, case.message) {
            (Some((problem, _)), Some(message)) => fails && problem.contains(message),
            (None, None) => !fails && ours == theirs,
            _ => false,
        };
        if !agrees {
            let log = fs_err::read_to_string(place(at).join("log")).unwrap();
            wrong.push(format!(
                "{}\n    {ours:?} {error:?}\n    {theirs:?} {log}",
                case.line
            ));
        }
    }
    assert_none(&wrong);
}

#[test]
fn generated_services_are_checked_like_units() {
    assert_messages(&cases::parse(include_str!("quadlet-node.txt"), DIR));
}

#[test]
fn live_changes_restart_generated_services() {
    let case = "a.container: [Container]; Image=x; [Install]; WantedBy=multi-user.target \
        & /etc/a: x & toml: restart = ['a.service'] & /etc/b: x & toml: reload = ['a.service'] \
        & toml: [[unit]]; name = 'a.service'; drop_in = 'x'; content = '[Service]'";
    let (layer, _) = cases::parse(case, DIR)[0].compose().unwrap();
    let rules = LiveRules::of_layer(&layer).unwrap();
    // podman 5.4 writes no ExecReload=.
    let expected = PathRule::Readers {
        restart: vec!["a.service".to_owned()],
        reload: Vec::new(),
    };
    assert_eq!(
        [&rules.paths["etc/a"], &rules.paths["etc/b"]],
        [&expected; 2]
    );
    // Removing the drop-in must not stop the container.
    let states = rules.units["a.service"];
    assert!(
        states.with.enabled && states.with == states.without,
        "{states:?}"
    );
}
