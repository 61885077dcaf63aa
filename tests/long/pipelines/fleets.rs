//! Fleets built by independent workers, whose combined output must match that of a single worker.

use crate::support::fixtures::fleet::{build, build_by_slurm, check, recipes, sums};
use crate::support::fixtures::inputs::{assert_says, recipe_copy, reference};
use crate::support::fixtures::shared_cache::Team;
use crate::support::fixtures::small_cluster::Small;
use crate::support::{imgbuild, must, must_fail, repository, run, scratch, tool};
use std::path::Path;
use std::process::Command;

#[test]
fn sharded_build_matches_a_single_worker() {
    let small = Small::new();
    recipes(&small, 7, |at| 1 + at % 3);
    let (alone, together) = (small.join("alone"), small.join("together"));
    let first = run(&mut build(&small, &alone, "1/1"));
    let output = String::from_utf8_lossy(&first.stderr);
    assert!(first.status.success(), "{output}");
    assert_says(&output, &["created a new secret for site-0"]);
    must(&mut check(&small, &alone));

    // Pass the shard index through the variables that Slurm, GitLab and Kubernetes set.
    let mut slurm = build(&small, &together, "auto");
    slurm
        .env("SLURM_ARRAY_TASK_MIN", "5")
        .env("SLURM_ARRAY_TASK_ID", "5");
    must(slurm.env("SLURM_ARRAY_TASK_COUNT", "3"));
    assert_says(
        &must_fail(&mut check(&small, &together), 6),
        &["2/3, 3/3 are missing"],
    );
    let mut gitlab = build(&small, &together, "auto");
    must(gitlab.env("CI_NODE_INDEX", "2").env("CI_NODE_TOTAL", "3"));
    let mut kubernetes = build(&small, &together, "auto/3");
    must(kubernetes.env("JOB_COMPLETION_INDEX", "2"));
    must(&mut check(&small, &together));
    assert_eq!(sums(&alone), sums(&together));
    assert_eq!(
        sums(&alone).matches(".overlay.tar.gz").count(),
        1 + 2 + 3 + 1 + 2 + 3 + 1
    );
    must(
        Command::new("sha256sum")
            .args(["--check", "--quiet", "SHA256SUMS"])
            .current_dir(&together),
    );

    // The plan matches what the workers built.
    let plan = must(&mut small.imgbuild(&["fleet", "plan", "recipes", "--shards", "3", "--json"]));
    let plan: serde_json::Value = serde_json::from_str(plan.trim()).unwrap();
    for part in plan["data"]["parts"].as_array().unwrap() {
        assert!((4..=5).contains(&part["nodes"].as_u64().unwrap()), "{plan}");
    }
    let etcd = plan["data"]["shared"]
        .as_array()
        .unwrap()
        .iter()
        .find(|step| step["step"] == "etcd:release-amd64")
        .unwrap();
    assert_eq!(
        (&etcd["clusters"], &etcd["stored"]),
        (&7.into(), &true.into())
    );

    // Detect a worker that used a different recipe, and a cluster modified after the build.
    let recipe = small.join("recipes/site-3.toml");
    tool(
        "sed",
        &["-i", "s/10.1.1.10/10.1.1.20/", recipe.to_str().unwrap()],
    );
    must(&mut build(&small, &together, "2/3"));
    let output = must_fail(&mut check(&small, &together), 6);
    assert_says(&output, &["different recipes"]);
    fs_err::write(alone.join("site-0/SHA256SUMS"), "x").unwrap();
    let output = must_fail(&mut check(&small, &alone), 6);
    assert_says(&output, &["site-0 has changed since its worker wrote it"]);
    let nobody = must_fail(&mut build(&small, &alone, "auto"), 2);
    assert_says(&nobody, &["no scheduler variable is set"]);
}

/// The `large_fleets` tests do this with hundreds of clusters.
#[test]
fn slurm_builds_a_fleet_despite_a_killed_worker() {
    let small = Small::new();
    recipes(&small, 60, |_| 3);
    build_by_slurm(&small, &[4]);
}

/// Uses the Makefile from docs/ci.md.
#[test]
fn make_builds_shards_in_parallel() {
    let small = Small::new();
    recipes(&small, 5, |_| 1);
    let page = fs_err::read_to_string(repository().join("docs/ci.md")).unwrap();
    let (_, rest) = page.split_once("## Make\n").unwrap();
    let text = rest.split("```\n").nth(1).unwrap();
    let out = small.join("out");
    let text = text.replace("/srv/images", out.to_str().unwrap());
    fs_err::write(small.join("Makefile"), text).unwrap();
    let like = small.imgbuild(&[]);
    let program = Path::new(like.get_program()).parent().unwrap();
    let path = std::env::var("PATH").unwrap();
    let mut make = Command::new("make");
    let settings = like.get_envs();
    make.envs(settings.filter_map(|(name, value)| Some((name, value?))));
    make.env("PATH", format!("{}:{path}", program.display()));
    let output = must(make.args(["--jobs", "4"]).current_dir(small.path()));
    assert_says(&output, &["imgbuild fleet build recipes --shard 4/4"]);
    assert_eq!(sums(&out).matches(".overlay.tar.gz").count(), 5);
}

/// A worker that must not compile anything takes prebuilt outputs from the cache, or fails.
#[test]
fn cache_only_worker_builds_only_cluster_specific_steps() {
    let team = Team::new();
    recipes(&team.small, 2, |_| 1);
    let cache = team.small.join("cache");
    let out = team.small.join("out");
    let worker = || {
        let mut worker = build(&team.small, &out, "1/1");
        worker.env("IMGBUILD_STORE", team.small.join("worker"));
        worker.arg("--cache-only").arg("--cache").arg(&cache);
        worker
            .arg("--cache-key")
            .arg(team.keys[0].with_extension("pub"));
        worker
    };
    fs_err::create_dir(&cache).unwrap();
    let output = must_fail(&mut worker(), 5);
    assert_says(&output, &["etcd", "--cache-only", "imgbuild fleet warm"]);
    let mut warm = team
        .small
        .imgbuild(&["fleet", "warm", "recipes", "--cache-push"]);
    warm.arg("--cache").arg(&cache);
    must(warm.arg("--cache-sign-key").arg(&team.keys[0]));
    must(&mut worker());
    must(&mut check(&team.small, &out));
}

/// Public images contain no keys, so the worker needs no secret.
#[test]
fn worker_without_secrets_builds_public_images() {
    reference();
    let dir = scratch();
    let recipes = dir.path().join("recipes");
    let recipe = recipe_copy(&recipes, "vm-1node");
    fs_err::remove_file(recipe.with_extension("secret")).unwrap();
    let fleet = |words: &[&str]| {
        let mut fleet = imgbuild();
        fleet.arg("fleet").args(words).current_dir(dir.path());
        must(&mut fleet)
    };
    fleet(&["build", "recipes", "--public"]);
    fleet(&["check", "images"]);
    assert!(!recipe.with_extension("secret").exists());
    must(
        imgbuild()
            .arg("verify")
            .arg(dir.path().join("images/vm-1node")),
    );
}
