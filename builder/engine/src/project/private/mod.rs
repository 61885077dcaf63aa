//! Keeps private inputs away from those who must not read them.
//!
//! `PrivateInputs` is the list of a cluster's private inputs. Whatever is built into a shared
//! layer is compared with it here, and so never reaches the store, a cache or a release. Files of
//! node layers only get a warning if every user of the node could read a secret in them.
//! The list is also written to `.gitignore`.

mod inputs;
mod node_files;

pub(crate) use inputs::{PrivateInputs, find_tracked_inputs};
pub use inputs::{keep_inputs_out_of_git, list_absent_inputs};
pub(crate) use node_files::{check_private_files, check_public_files, find_exposed_secrets};
