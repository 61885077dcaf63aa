//! Build caches in cloud object storage. Google Cloud Storage is covered by the `commands` tests.

use crate::support::servers::object_storage::{Cloud, shares};

#[test]
fn amazon_s3() {
    shares(&Cloud::amazon());
}

#[test]
fn azure_blob_storage() {
    shares(&Cloud::azure());
}
