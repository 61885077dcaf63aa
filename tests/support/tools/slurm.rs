//! Runs Debian's Slurm locally, with a controller and two nodes on loopback and no accounting.

use crate::support::deadline::Deadline;
use crate::support::servers::port::free_port;
use crate::support::{must, scratch, tool};
use std::path::{Path, PathBuf};
use std::process::{Child, Command, Stdio};
use std::time::Duration;

/// Timeout for Slurm operations and for test jobs.
const TIMEOUT: Duration = Duration::from_mins(10);

pub struct Slurm {
    dir: tempfile::TempDir,
    daemons: Vec<Child>,
}

impl Slurm {
    /// Starts Slurm, which is stopped on drop.
    pub fn start() -> Self {
        let mut slurm = Self {
            dir: scratch(),
            daemons: Vec::new(),
        };
        fs_err::write(slurm.configuration(), slurm.settings()).unwrap();
        slurm.daemon("slurmctld", &["-D", "-i"]);
        for node in ["w1", "w2"] {
            fs_err::create_dir(slurm.dir.path().join(node)).unwrap();
            slurm.daemon("slurmd", &["-D", "-N", node]);
        }
        slurm.wait_until("two nodes are idle", |slurm| {
            let nodes = slurm
                .command("sinfo")
                .args(["-h", "-N", "-o", "%T"])
                .output();
            let nodes = String::from_utf8(nodes.unwrap().stdout).unwrap();
            nodes.lines().filter(|state| *state == "idle").count() == 2
        });
        slurm
    }

    fn configuration(&self) -> PathBuf {
        self.dir.path().join("slurm.conf")
    }

    fn settings(&self) -> String {
        let dir = self.dir.path().display();
        let host = fs_err::read_to_string("/proc/sys/kernel/hostname").unwrap();
        let host = host.trim().split('.').next().unwrap();
        let user = tool("id", &["-un"]);
        let user = user.trim();
        let [controller, first, second] = [(); 3].map(|()| free_port());
        format!(
            "ClusterName=test\n\
             SlurmctldHost={host}(127.0.0.1)\n\
             SlurmctldPort={controller}\n\
             SlurmUser={user}\n\
             SlurmdUser={user}\n\
             AuthType=auth/none\n\
             CredType=cred/none\n\
             ProctrackType=proctrack/pgid\n\
             TaskPlugin=task/none\n\
             MpiDefault=none\n\
             SwitchType=switch/none\n\
             SelectType=select/cons_tres\n\
             SelectTypeParameters=CR_Core\n\
             StateSaveLocation={dir}\n\
             SlurmdSpoolDir={dir}/%n\n\
             SlurmctldPidFile={dir}/controller.pid\n\
             SlurmdPidFile={dir}/%n/pid\n\
             SlurmctldLogFile={dir}/controller.log\n\
             SlurmdLogFile={dir}/%n/log\n\
             MaxArraySize=2001\n\
             KillWait=1\n\
             SchedulerParameters=sched_interval=1,batch_sched_delay=0\n\
             NodeName=w1 NodeHostname={host} NodeAddr=127.0.0.1 Port={first} CPUs=1\n\
             NodeName=w2 NodeHostname={host} NodeAddr=127.0.0.1 Port={second} CPUs=1\n\
             PartitionName=all Nodes=w1,w2 Default=YES State=UP\n"
        )
    }

    fn daemon(&mut self, program: &str, args: &[&str]) {
        let mut command = self.command(program);
        let quiet = command
            .args(args)
            .stdout(Stdio::null())
            .stderr(Stdio::null());
        let daemon = quiet.spawn();
        self.daemons
            .push(daemon.unwrap_or_else(|error| panic!("{program} cannot be started: {error}")));
    }

    /// Returns a Slurm command configured for this instance.
    pub fn command(&self, program: &str) -> Command {
        let mut command = Command::new(program);
        command.env("SLURM_CONF", self.configuration());
        command
    }

    /// Submits a script as an array of `tasks` tasks, with the directory and environment of `like`.
    /// Returns the job ID.
    pub fn array(&self, script: &Path, tasks: usize, like: &Command) -> String {
        let mut batch = self.command("sbatch");
        for (name, value) in like.get_envs() {
            match value {
                Some(value) => batch.env(name, value),
                None => batch.env_remove(name),
            };
        }
        batch.current_dir(like.get_current_dir().unwrap());
        batch.args(["--parsable", "--requeue", "--output=job-%a.log"]);
        batch.arg(format!("--array=1-{tasks}")).arg(script);
        must(&mut batch).trim().to_owned()
    }

    /// Kills a running task and requeues it from the beginning.
    pub fn kill_and_start_again(&self, job: &str, task: usize) {
        let task = format!("{job}_{task}");
        must(self.command("scontrol").args(["requeue", &task]));
        self.wait_until("the task has ended", |slurm| {
            slurm.task(&task).contains("JobState=PENDING")
        });
        // Otherwise Slurm waits two minutes for the first run's credential to expire.
        must(
            self.command("scontrol")
                .args(["update", &format!("JobId={task}"), "StartTime=now"]),
        );
    }

    fn task(&self, task: &str) -> String {
        must(self.command("scontrol").args(["show", "job", task]))
    }

    /// Waits until all tasks of a job have finished, and asserts that they succeeded.
    #[track_caller]
    pub fn finish(&self, job: &str) {
        self.wait_until("the job has ended", |slurm| {
            let left = must(slurm.command("squeue").args(["-h", "-j", job]));
            left.trim().is_empty()
        });
        let tasks = self.task(job);
        let count = |words: &str| tasks.matches(words).count();
        assert_eq!(
            count("JobState=COMPLETED"),
            count("JobState="),
            "{tasks}\n{}",
            self.logs()
        );
    }

    fn logs(&self) -> String {
        fs_err::read_to_string(self.dir.path().join("controller.log")).unwrap_or_default()
    }

    #[track_caller]
    fn wait_until(&self, what: &str, is: impl Fn(&Self) -> bool) {
        let deadline = Deadline::after(TIMEOUT);
        while !is(self) {
            assert!(
                !deadline.has_passed(),
                "not within {TIMEOUT:?}: {what}\n{}",
                self.logs()
            );
            std::thread::sleep(Duration::from_millis(100));
        }
    }
}

impl Drop for Slurm {
    fn drop(&mut self) {
        // Cancel any running jobs, which would otherwise outlive Slurm.
        let _ = self
            .command("scancel")
            .args(["--signal=KILL", "--full", "--state=RUNNING"])
            .status();
        for daemon in self.daemons.iter_mut().rev() {
            let _ = daemon.kill();
            let _ = daemon.wait();
        }
    }
}
