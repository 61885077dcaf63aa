//! Reads requests and writes responses of HTTP/1.1, over TCP, TLS or a Unix socket.
//!
//! The tests of `builder/fetch` include this file too, so it uses only the standard library.

use std::collections::BTreeMap;
use std::io::{self, BufRead, Read as _, Write};

pub(crate) struct Request {
    pub(crate) method: String,
    /// The path and the query, still escaped.
    pub(crate) target: String,
    /// By their names in lower case. The values of a repeated header are joined.
    headers: BTreeMap<String, String>,
    pub(crate) body: Vec<u8>,
}

impl Request {
    pub(crate) fn read(reader: &mut impl BufRead) -> io::Result<Self> {
        let line = read_line(reader)?;
        let [method, target, _] = line.split(' ').collect::<Vec<_>>()[..] else {
            return Err(io::Error::other(format!("not a request: {line:?}")));
        };
        let mut request = Self {
            method: method.to_owned(),
            target: target.to_owned(),
            headers: BTreeMap::new(),
            body: Vec::new(),
        };
        while let Some((name, value)) = read_line(reader)?.split_once(':') {
            let values = request.headers.entry(name.to_ascii_lowercase());
            *values.or_default() += value.trim();
        }
        if request.header("transfer-encoding") == "chunked" {
            loop {
                let length = u64::from_str_radix(&read_line(reader)?, 16);
                let mut chunk = reader.by_ref().take(length.map_err(io::Error::other)?);
                let received = chunk.read_to_end(&mut request.body)?;
                read_line(reader)?;
                if received == 0 {
                    break;
                }
            }
        } else if let Ok(length) = request.header("content-length").parse() {
            reader.take(length).read_to_end(&mut request.body)?;
        }
        Ok(request)
    }

    /// Returns an empty string if the header is missing.
    pub(crate) fn header(&self, name: &str) -> &str {
        self.headers.get(name).map_or("", String::as_str)
    }

    /// Returns the offset from which a resumed download continues.
    pub(crate) fn range_start(&self) -> Option<usize> {
        let (start, _) = self
            .header("range")
            .strip_prefix("bytes=")?
            .split_once('-')?;
        start.parse().ok()
    }
}

fn read_line(reader: &mut impl BufRead) -> io::Result<String> {
    let mut line = String::new();
    reader.read_line(&mut line)?;
    Ok(line.trim_end().to_owned())
}

/// Announces a body of `length` bytes, which the caller may send, cut short or delay.
pub(crate) fn write_head(
    out: &mut impl Write,
    status: u16,
    headers: &[(String, String)],
    length: usize,
) -> io::Result<()> {
    // `go` quotes the reason in its errors.
    let reason = if status == 404 { "Not Found" } else { "" };
    let mut head = format!("HTTP/1.1 {status} {reason}\r\nConnection: close\r\n");
    for (name, value) in headers {
        head += &format!("{name}: {value}\r\n");
    }
    write!(out, "{head}Content-Length: {length}\r\n\r\n")
}

pub(crate) fn write_response(
    out: &mut impl Write,
    status: u16,
    headers: &[(String, String)],
    body: &[u8],
) -> io::Result<()> {
    write_head(out, status, headers, body.len())?;
    out.write_all(body)
}
