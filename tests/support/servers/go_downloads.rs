//! Mocks Go's download site and the file server that it redirects to.

use super::go_proxy::Files;
use super::internet::{Response, Site, files};
use flate2::Compression;
use flate2::write::GzEncoder;
use imgbuild_base::Digest;

/// Returns mocks of `go.dev` and `dl.google.com` that serve these releases, with names like
/// `go1.26.10.linux-amd64`.
pub fn sites(releases: &[(String, Files)]) -> [(&'static str, Site); 2] {
    let mut served = Files::new();
    for (name, release) in releases {
        let archive = tar_gz(release);
        // The file contains only the checksum, with no file name or newline (golang/dl,
        // internal/version/version.go).
        let checksum = Digest::of(&archive).to_string();
        served.insert(format!("go/{name}.tar.gz.sha256"), checksum.into());
        served.insert(format!("go/{name}.tar.gz"), archive);
    }
    [
        ("go.dev", Box::new(go_dev)),
        ("dl.google.com", files(served)),
    ]
}

/// Redirects any name with an archive extension, whether or not the file exists. Any other name
/// that looks like a version, including a checksum file, gets an HTML page with status 200
/// (golang/website: `getHandler` in `internal/dl/server.go`, `fileRe` and `goGetRe` in
/// `internal/dl/dl.go`).
fn go_dev(path: &str) -> Response {
    const ARCHIVES: [&str; 5] = [".tar.gz", ".tar.gz.asc", ".pkg", ".msi", ".zip"];
    let name = path.strip_prefix("dl/");
    let Some(name) = name.filter(|name| name.starts_with("go")) else {
        return Response::NotFound;
    };
    if ARCHIVES.iter().any(|ending| name.ends_with(ending)) {
        return Response::Redirect(format!("https://dl.google.com/go/{name}"));
    }
    let page = format!("<!DOCTYPE html>\n<html><a href=\"/dl/#{name}\">{name}</a></html>\n");
    Response::Ok(page.into())
}

fn tar_gz(release: &Files) -> Vec<u8> {
    let mut tar = tar::Builder::new(GzEncoder::new(Vec::new(), Compression::none()));
    for (name, bytes) in release {
        let mut header = tar::Header::new_gnu();
        header.set_mode(0o755);
        header.set_size(bytes.len() as u64);
        tar.append_data(&mut header, format!("go/{name}"), bytes.as_slice())
            .unwrap();
    }
    tar.into_inner().unwrap().finish().unwrap()
}
