//! A registry with one image, `team/web:1`, behind a function that decides about each request.

use imgbuild_base::Digest;
use serde_json::json;
use std::collections::BTreeMap;
use std::io::{self, BufRead as _, BufReader, Read as _, Write as _};
use std::net::{TcpListener, TcpStream};

pub(crate) const LAYER: &[u8] = &[b'x'; 100_000];
const MANIFEST: &str = "application/vnd.oci.image.manifest.v1+json";

pub(crate) struct Request {
    pub(crate) is_post: bool,
    pub(crate) path: String,
    /// The query, or the form of a POST.
    parameters: Vec<(String, String)>,
    headers: BTreeMap<String, String>,
}

impl Request {
    pub(crate) fn header(&self, name: &str) -> &str {
        self.headers.get(name).map_or("", String::as_str)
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
    headers: Vec<(&'static str, String)>,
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

    pub(crate) fn with(mut self, name: &'static str, value: impl Into<String>) -> Self {
        self.headers.push((name, value.into()));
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
    } else if let Some(range) = request.header("range").strip_prefix("bytes=") {
        let start: usize = range.trim_end_matches('-').parse().unwrap();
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
    let lines = reader.by_ref().lines().map_while(Result::ok);
    let lines: Vec<String> = lines.take_while(|line| !line.is_empty()).collect();
    let mut headers = BTreeMap::<String, String>::new();
    for (name, value) in lines.iter().filter_map(|line| line.split_once(": ")) {
        *headers.entry(name.to_ascii_lowercase()).or_default() += value;
    }
    let target = lines[0].split(' ').nth(1).unwrap();
    let mut url: reqwest::Url = format!("http://registry{target}").parse().unwrap();
    if headers.contains_key("transfer-encoding") {
        // skopeo sends its form as a single chunk.
        let chunked = reader.lines().map_while(Result::ok);
        let chunked: Vec<String> = chunked.take_while(|line| !line.is_empty()).collect();
        url.set_query(Some(&chunked[1]));
    } else if let Some(length) = headers.get("content-length") {
        let mut form = String::new();
        reader
            .take(length.parse().unwrap())
            .read_to_string(&mut form)?;
        url.set_query(Some(&form));
    }
    let reply = decide(&Request {
        is_post: lines[0].starts_with("POST"),
        path: url.path().to_owned(),
        parameters: url.query_pairs().into_owned().collect(),
        headers,
    });
    let mut head = format!("HTTP/1.1 {} X\r\nConnection: close\r\n", reply.status);
    for (name, value) in &reply.headers {
        head += &format!("{name}: {value}\r\n");
    }
    head += &format!("Content-Length: {}\r\n\r\n", reply.body.len());
    let all = [head.as_bytes(), &reply.body].concat();
    stream.write_all(&all[..reply.cut.min(all.len())])
}
