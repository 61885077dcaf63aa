//! A small HTTP/1.1 server with a scripted list of replies per path. Requests get the replies in
//! order, and the last one repeats.

use imgbuild_fetch::Location;
use std::collections::HashMap;
use std::sync::{Arc, Mutex};
use std::time::Duration;
use tokio::io::{AsyncBufReadExt as _, AsyncWriteExt as _, BufReader};
use tokio::net::{TcpListener, TcpStream};
use tokio::runtime::Runtime;

/// A scripted response.
#[derive(Clone, Copy, Debug)]
pub(crate) enum Reply {
    /// Sends the body, starting at the requested range if there is one.
    Whole(&'static [u8]),
    /// Sends the whole body, ignoring `Range`.
    Rangeless(&'static [u8]),
    /// Like `Whole`, but closes the connection after the given number of body bytes.
    Cut(&'static [u8], usize),
    /// Like `Cut`, with an `ETag`.
    Tagged(&'static [u8], usize, &'static str),
    /// Sends a status with a body.
    Page(u16, &'static str),
    /// Like `Whole`, but stalls after the given number of body bytes.
    Stall(&'static [u8], usize),
    /// Sends the whole body with chunked encoding and no length.
    Unannounced(&'static [u8]),
    /// Sends a different range than requested.
    OtherPart(&'static [u8]),
    /// Sends an endless body with no length.
    Endless,
    /// Sends endless headers.
    EndlessHead,
    /// Sends endless interim responses (RFC 9110, section 15.2).
    EndlessInterim,
    /// Sends the body one byte at a time, with the given delay in milliseconds.
    Trickle(&'static [u8], u64),
    Status(u16),
    /// Sends a status with a `Retry-After` header.
    RetryAfter(u16, &'static str),
    Redirect(&'static str),
}

/// A recorded request.
#[derive(Clone, Debug)]
pub(crate) struct Asked {
    pub(crate) path: String,
    pub(crate) range: Option<usize>,
    pub(crate) agent: String,
}

type Scripts = HashMap<String, Vec<Reply>>;

pub(crate) struct Server {
    base: Location,
    asked: Arc<Mutex<Vec<Asked>>>,
    _runtime: Runtime,
}

impl Server {
    pub(crate) fn start<'a>(routes: impl IntoIterator<Item = (&'a str, Vec<Reply>)>) -> Self {
        let routes = routes
            .into_iter()
            .map(|(path, replies)| (path.to_owned(), replies));
        let scripts: Arc<Scripts> = Arc::new(routes.collect());
        let runtime = Runtime::new().unwrap();
        let listener = runtime.block_on(TcpListener::bind("127.0.0.1:0")).unwrap();
        let address = listener.local_addr().unwrap();
        let asked = Arc::new(Mutex::new(Vec::new()));
        let log = asked.clone();
        runtime.spawn(async move {
            while let Ok((stream, _)) = listener.accept().await {
                let (scripts, log) = (scripts.clone(), log.clone());
                // Client disconnects are expected.
                tokio::spawn(async move { serve(stream, &scripts, &log).await.ok() });
            }
        });
        Self {
            base: format!("http://{address}").parse().unwrap(),
            asked,
            _runtime: runtime,
        }
    }

    pub(crate) const fn base(&self) -> &Location {
        &self.base
    }

    pub(crate) fn at(&self, path: &str) -> Location {
        self.base.join(path).unwrap()
    }

    pub(crate) fn asked(&self) -> Vec<Asked> {
        self.asked.lock().unwrap().clone()
    }

    pub(crate) fn paths(&self) -> Vec<String> {
        self.asked().into_iter().map(|it| it.path).collect()
    }

    pub(crate) fn forget(&self) {
        self.asked.lock().unwrap().clear();
    }
}

/// Serves a single request on a connection.
async fn serve(
    stream: TcpStream,
    scripts: &Scripts,
    log: &Mutex<Vec<Asked>>,
) -> std::io::Result<()> {
    let mut stream = BufReader::new(stream);
    let mut asked = Asked {
        path: String::new(),
        range: None,
        agent: String::new(),
    };
    loop {
        let mut line = String::new();
        stream.read_line(&mut line).await?;
        let line = line.trim_end();
        if let Some(rest) = line.strip_prefix("GET ") {
            asked.path = rest.split(' ').next().unwrap().to_owned();
        } else if let Some((name, value)) = line.split_once(": ") {
            match name.to_ascii_lowercase().as_str() {
                "range" => {
                    let start = value
                        .strip_prefix("bytes=")
                        .unwrap()
                        .strip_suffix('-')
                        .unwrap();
                    asked.range = Some(start.parse().unwrap());
                }
                "user-agent" => asked.agent = value.to_owned(),
                _ => {}
            }
        } else if line.is_empty() {
            break;
        }
    }
    let nth = {
        let mut log = log.lock().unwrap();
        log.push(asked.clone());
        log.iter().filter(|it| it.path == asked.path).count() - 1
    };
    let reply = scripts
        .get(&asked.path)
        .and_then(|replies| replies.get(nth).or(replies.last()))
        .copied()
        .unwrap_or(Reply::Status(404));
    answer(stream.get_mut(), reply, asked.range).await
}

async fn answer(stream: &mut TcpStream, reply: Reply, range: Option<usize>) -> std::io::Result<()> {
    let close = "Connection: close\r\n";
    let (body, range, sent, stall) = match reply {
        Reply::Whole(body) => (body, range, usize::MAX, false),
        Reply::Rangeless(body) => (body, None, usize::MAX, false),
        Reply::Cut(body, sent) | Reply::Tagged(body, sent, _) => (body, range, sent, false),
        Reply::Stall(body, sent) => (body, range, sent, true),
        Reply::OtherPart(body) => (body, Some(1), usize::MAX, false),
        Reply::Unannounced(body) => {
            let head = format!("HTTP/1.1 200 OK\r\n{close}Transfer-Encoding: chunked\r\n\r\n");
            stream.write_all(head.as_bytes()).await?;
            stream
                .write_all(format!("{:x}\r\n", body.len()).as_bytes())
                .await?;
            stream.write_all(body).await?;
            return stream.write_all(b"\r\n0\r\n\r\n").await;
        }
        Reply::Endless => {
            let head = format!("HTTP/1.1 200 OK\r\n{close}\r\n");
            stream.write_all(head.as_bytes()).await?;
            loop {
                stream.write_all(&[b'.'; 1000]).await?;
            }
        }
        Reply::EndlessHead => {
            stream.write_all(b"HTTP/1.1 200 OK\r\n").await?;
            let field = format!("x: {}\r\n", "y".repeat(1000));
            loop {
                stream.write_all(field.as_bytes()).await?;
            }
        }
        Reply::EndlessInterim => loop {
            stream
                .write_all(b"HTTP/1.1 103 Early Hints\r\n\r\n")
                .await?;
            // Without a pause, this would only measure how quickly the client parses.
            tokio::time::sleep(Duration::from_millis(1)).await;
        },
        Reply::Trickle(body, pause) => {
            let head = format!(
                "HTTP/1.1 200 OK\r\n{close}Content-Length: {}\r\n\r\n",
                body.len()
            );
            stream.write_all(head.as_bytes()).await?;
            for byte in body {
                stream.write_all(&[*byte]).await?;
                tokio::time::sleep(Duration::from_millis(pause)).await;
            }
            return Ok(());
        }
        Reply::Status(code) => {
            let head = format!("HTTP/1.1 {code} As told\r\n{close}Content-Length: 0\r\n\r\n");
            return stream.write_all(head.as_bytes()).await;
        }
        Reply::Page(code, page) => {
            let length = page.len();
            let all =
                format!("HTTP/1.1 {code} No\r\n{close}Content-Length: {length}\r\n\r\n{page}");
            return stream.write_all(all.as_bytes()).await;
        }
        Reply::RetryAfter(code, value) => {
            let head = format!(
                "HTTP/1.1 {code} Later\r\n{close}Retry-After: {value}\r\nContent-Length: 0\r\n\r\n"
            );
            return stream.write_all(head.as_bytes()).await;
        }
        Reply::Redirect(to) => {
            let head =
                format!("HTTP/1.1 302 Found\r\n{close}Location: {to}\r\nContent-Length: 0\r\n\r\n");
            return stream.write_all(head.as_bytes()).await;
        }
    };
    let start = range.unwrap_or(0);
    let Some(part) = body
        .get(start..)
        .filter(|part| range.is_none() || !part.is_empty())
    else {
        let head = format!("HTTP/1.1 416 No such part\r\n{close}Content-Length: 0\r\n\r\n");
        return stream.write_all(head.as_bytes()).await;
    };
    let mut head = format!(
        "HTTP/1.1 200 OK\r\n{close}Content-Length: {}\r\n",
        part.len()
    );
    if range.is_some() {
        let (last, all) = (body.len() - 1, body.len());
        head = head.replace("200 OK", "206 Partial Content");
        head.push_str(&format!("Content-Range: bytes {start}-{last}/{all}\r\n"));
    }
    if let Reply::Tagged(_, _, tag) = reply {
        head.push_str(&format!("ETag: {tag}\r\n"));
    }
    head.push_str("\r\n");
    if !(stall && sent == 0) {
        stream.write_all(head.as_bytes()).await?;
    }
    stream.write_all(&part[..sent.min(part.len())]).await?;
    stream.flush().await?;
    if stall {
        tokio::time::sleep(Duration::from_mins(1)).await;
    }
    Ok(())
}
