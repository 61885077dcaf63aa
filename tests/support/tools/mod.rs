//! Third-party programs that tests install and drive.

pub mod act;
pub mod browser;
pub mod buildah;
pub mod conda;
pub mod go;
pub mod kube_apiserver;
pub mod kubernetes;
pub mod loop_device;
pub mod pypi;
pub mod slurm;
