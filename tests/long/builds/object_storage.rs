//! A cache in the object storages that people rent. Google's is among the tests of `commands`.

use crate::support::servers::object_storage::{Cloud, shares};

#[test]
fn amazon_s3() {
    shares(&Cloud::amazon());
}

#[test]
fn azure_blob_storage() {
    shares(&Cloud::azure());
}
