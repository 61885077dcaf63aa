//! A registry with one image, `team/web:1`, behind a function that decides about each request.

use crate::wire;
use imgbuild_base::Digest;
use serde_json::json;
use std::io::{self, BufRead as _, BufReader, Write as _};
use std::net::{TcpListener, TcpStream};

pub(crate) const LAYER: &[u8] = &[b'x'; 100_000];
const MANIFEST: &str = "application/vnd.oci.image.manifest.v1+json";

pub(crate) struct Request {
    pub(crate) is_post: bool,
    pub(crate) path: String,
    /// The query, or the form of a POST.
    parameters: Vec<(String, String)>,
    raw: wire::Request,
}

impl Request {
    pub(crate) fn header(&self, name: &str) -> &str {
        self.raw.header(name)
    }

    pub(crate) fn has(&self, name: &str, value: &str) -> bool {
        let mut all = self.parameters.iter();
        all.any(|one| one.0 == name && one.1 == value)
    }

    pub(crate) fn is_for_layer(&self) -> bool {
        self.path.ends_with(&Digest::of(LAYER).to_string())
    }
}

pub(crate) struct Reply {
    pub(crate) status: u16,
    headers: Vec<(String, String)>,
    body: Vec<u8>,
    /// The number of bytes after which the connection is closed.
    pub(crate) cut: usize,
}

impl Reply {
    pub(crate) fn new(status: u16, body: impl Into<Vec<u8>>) -> Self {
        Self {
            status,
            headers: Vec::new(),
            body: body.into(),
            cut: usize::MAX,
        }
    }

    pub(crate) fn with(mut self, name: &str, value: impl Into<String>) -> Self {
        self.headers.push((name.to_owned(), value.into()));
        self
    }
}

/// Answers like distribution, which serves an OCI manifest only to clients that name its type.
pub(crate) fn content(request: &Request) -> Reply {
    let layer = format!("sha256:{}", Digest::of(LAYER));
    let config = json!({
        "os": "linux", "architecture": "amd64", "rootfs": { "type": "layers", "diff_ids": [layer] },
    });
    let config = config.to_string();
    let config_digest = format!("sha256:{}", Digest::of(config.as_bytes()));
    let path = &request.path;
    if path == "/v2/" {
        Reply::new(200, "{}")
    } else if path.ends_with("/web/manifests/1") && request.header("accept").contains(MANIFEST) {
        let manifest = json!({
            "schemaVersion": 2,
            "config": {
                "mediaType": "application/vnd.oci.image.config.v1+json",
                "digest": config_digest, "size": config.len(),
            },
            "layers": [{
                "mediaType": "application/vnd.oci.image.layer.v1.tar",
                "digest": layer, "size": LAYER.len(),
            }],
        });
        Reply::new(200, manifest.to_string()).with("Content-Type", MANIFEST)
    } else if path.ends_with(&config_digest) {
        Reply::new(200, config)
    } else if !request.is_for_layer() {
        let error = json!({ "code": "MANIFEST_UNKNOWN", "message": "manifest unknown" });
        Reply::new(404, json!({ "errors": [error] }).to_string())
    } else if let Some(start) = request.raw.range_start() {
        let range = format!("bytes {start}-{}/{}", LAYER.len() - 1, LAYER.len());
        Reply::new(206, &LAYER[start..]).with("Content-Range", range)
    } else {
        Reply::new(200, LAYER)
    }
}

/// Starts a server, and returns its host and port.
pub(crate) fn serve(mut decide: impl FnMut(&Request) -> Reply + Send + 'static) -> String {
    let listener = TcpListener::bind("127.0.0.1:0").unwrap();
    let host = listener.local_addr().unwrap().to_string();
    std::thread::spawn(move || {
        for stream in listener.incoming().map_while(Result::ok) {
            // Clients disconnect, and try TLS first.
            let _ = answer(stream, &mut decide);
        }
    });
    host
}

fn answer(mut stream: TcpStream, decide: &mut impl FnMut(&Request) -> Reply) -> io::Result<()> {
    let mut reader = BufReader::new(stream.try_clone()?);
    if !reader
        .fill_buf()?
        .first()
        .is_some_and(u8::is_ascii_uppercase)
    {
        return stream.write_all(b"HTTP/1.1 400 Bad Request\r\n\r\n");
    }
    let raw = wire::Request::read(&mut reader)?;
    let mut url: reqwest::Url = format!("http://registry{}", raw.target).parse().unwrap();
    if !raw.body.is_empty() {
        url.set_query(Some(str::from_utf8(&raw.body).unwrap()));
    }
    let reply = decide(&Request {
        is_post: raw.method == "POST",
        path: url.path().to_owned(),
        parameters: url.query_pairs().into_owned().collect(),
        raw,
    });
    let mut all = Vec::new();
    wire::write_response(&mut all, reply.status, &reply.headers, &reply.body)?;
    stream.write_all(&all[..reply.cut.min(all.len())])
}
