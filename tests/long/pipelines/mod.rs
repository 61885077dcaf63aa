//! Builds under Slurm, Kubernetes and GitHub Actions.

mod fleets;
mod github;
mod large_fleets;
