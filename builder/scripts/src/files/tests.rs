use super::*;

fn files() -> FileSystem {
    let mut tree = Tree::new();
    let meta = Meta::root(0o644, Epoch::ZERO);
    let path = |text: &str| TreePath::new(text).unwrap();
    tree.put_file(path("etc/a"), meta, "a\n");
    tree.put_link(path("etc/link"), "a", Epoch::ZERO);
    tree.put_link(path("bin"), "usr/bin", Epoch::ZERO);
    tree.put_link(path("etc/round"), "round", Epoch::ZERO);
    tree.put_file(path("usr/bin/sh"), meta, "sh");
    FileSystem::new(tree, Epoch::from_u32(7))
}

#[test]
fn symlinks_resolve_as_in_the_kernel() {
    let mut files = files();
    assert_eq!(files.read("/etc/link").unwrap(), "a\n");
    assert_eq!(files.read("/bin/sh").unwrap(), "sh");
    assert_eq!(
        files.read("/bin/../bin/sh").unwrap(),
        "sh",
        "the parent of /usr/bin"
    );
    assert_eq!(files.read("/bin/../../usr/bin/sh").unwrap(), "sh");
    assert_eq!(files.read("/etc/round").unwrap_err(), FileError::Loop);
    assert_eq!(files.read("/etc/a/x").unwrap_err(), FileError::NotDirectory);
    assert_eq!(files.read("/etc/a/").unwrap_err(), FileError::NotDirectory);
    assert_eq!(files.read("/etc").unwrap_err(), FileError::IsDirectory);
    assert_eq!(files.canonical("/bin/new").unwrap(), "/usr/bin/new");
    assert_eq!(files.list("/bin").unwrap(), ["sh"]);
    assert_eq!(files.list("/").unwrap(), ["bin", "etc", "usr"]);
}

#[test]
fn standard_devices_exist_without_nodes() {
    let mut files = files();
    assert_eq!(files.read("/dev/null").unwrap(), "");
    assert_eq!(
        files.read("/dev/zero").unwrap_err(),
        FileError::Endless("/dev/zero")
    );
    files.write("/dev/null", "x", 0o644).unwrap();
    assert!(files.stat("/dev/null", Follow::Yes).is_ok());
    assert!(files.tree().at("dev").is_none());
}

#[test]
fn rename_moves_directory_contents() {
    let mut files = files();
    files.make_directory("/new", 0o700).unwrap();
    files.rename("/etc", "/new").unwrap();
    assert_eq!(files.read("/new/a").unwrap(), "a\n");
    assert!(!files.exists("/etc"));
    assert_eq!(
        files.rename("/new", "/new/below").unwrap_err(),
        FileError::Invalid
    );
    assert_eq!(
        files.remove_directory("/new").unwrap_err(),
        FileError::NotEmpty
    );
    files.remove_all("/new").unwrap();
    assert!(!files.exists("/new"));
}

#[test]
fn appended_data_is_visible_to_all_readers() {
    let mut files = files();
    let path = files
        .open_for_writing("/etc/link", 0o644, false)
        .unwrap()
        .unwrap();
    files.write_at(&path, None, b"b\n");
    files.write_at(&path, None, b"c\n");
    assert_eq!(files.read("/etc/a").unwrap(), "a\nb\nc\n");
    let entry = files.stat("/etc/a", Follow::Yes).unwrap();
    assert_eq!(entry.meta.mtime, Epoch::from_u32(7));
    files.write_at(&path, Some(8), b"x");
    assert_eq!(
        files.tree().file("etc/a").unwrap().as_ref(),
        b"a\nb\nc\n\0\0x"
    );
}
