//! Keys of `[snapshots]`.

use super::forms::{BUCKET, KEY_GLOB, PATH, REGION as REGION_FORM, SOURCE};
use crate::checker::{IntegerRange, Key, ListOf, Located, OneOf, Required};
use crate::keys::texts::AbsolutePath;
use crate::language::Section;
use crate::resolved::Period;
use crate::values::{DirectoryUrl, KeyGlob, Region, SourcePath};

const SAME_DATA: &str = "all members have the same data; each node keeps its own copies";

pub(crate) static SNAPSHOTS: Section = Section {
    name: "snapshots",
    doc: "Automatic snapshots on the nodes, for `imgbuild restore`. They are on the same disks as \
          the data; with `url`, they are also copied to object storage.",
    overrides: None,
    own: &[
        &EVERY.spec,
        &KEEP.spec,
        &DIR.spec,
        &URL.spec,
        &REGION.spec,
        &CREDENTIALS.spec,
        &RECIPIENTS.spec,
        &RESTORE_WITHOUT.spec,
    ],
};

pub(crate) static EVERY: Key<Period, Required> = Key::default(
    "every",
    &OneOf::<Period>::NEW,
    "\"daily\"",
    "How often each member takes a snapshot. The members' times are spread evenly over that period.",
)
.aliases(&["interval", "schedule", "period"])
.cluster_only(SAME_DATA);

pub(crate) static KEEP: Key<u16, Required> = Key::default(
    "keep",
    &IntegerRange(1, 10_000),
    "7",
    "Number of snapshots to keep on each member. Up to 7, those before the newest are kept only while they \
     take at most a twentieth of /var. All are deleted if etcd needs their space.",
)
.aliases(&["retention", "count"])
.cluster_only(SAME_DATA);

pub(crate) static DIR: Key<AbsolutePath, Required> = Key::default(
    "dir",
    &PATH,
    "\"/var/lib/etcd-snapshots\"",
    "Their directory on a node, below /var. Only root can read them.",
)
.aliases(&["directory", "path"])
.cluster_only(SAME_DATA);

pub(crate) static URL: Key<DirectoryUrl> = Key::optional(
    "url",
    &BUCKET,
    "nowhere",
    "S3-compatible object storage to which snapshots are also copied: a bucket or a directory in it. \
     Each member uses a subdirectory with its own name, and keeps the same number of snapshots there.",
)
.aliases(&["s3", "upload", "bucket", "to"])
.cluster_only(SAME_DATA);

pub(crate) static REGION: Key<Region, Required> = Key::default(
    "region",
    &REGION_FORM,
    "\"us-east-1\"",
    "The bucket's region.",
)
.cluster_only(SAME_DATA);

pub(crate) static CREDENTIALS: Key<SourcePath> = Key::optional(
    "credentials",
    &SOURCE,
    "required with `url`",
    "A file, relative to the recipe's directory, that contains the access key and its secret as \
     `KEY:SECRET`. Keep it out of version control.",
)
.aliases(&["keys", "key_file"])
.cluster_only(SAME_DATA);

pub(crate) static RECIPIENTS: Key<SourcePath> = Key::optional(
    "recipients",
    &SOURCE,
    "not encrypted",
    "A file, relative to the recipe's directory, with one public age or ssh key on each line. Snapshots \
     are encrypted for these keys, on the nodes and in object storage.",
)
.cluster_only(SAME_DATA);

pub(crate) static RESTORE_WITHOUT: Key<Vec<Located<KeyGlob>>> = Key::optional(
    "restore_without",
    &ListOf(&KEY_GLOB),
    "everything is restored",
    "Keys that `imgbuild restore` omits; `*` matches any text. If this is set, even to `[]`, it also \
     omits leases of up to five minutes with their keys, such as locks and leader keys. It does not \
     need `every`.",
)
.cluster_only("all members have the same data");
