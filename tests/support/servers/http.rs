//! A local web server that serves a directory and can be configured to misbehave.

use super::wire::{Request, write_head, write_response};
use std::collections::{BTreeMap, VecDeque};
use std::io::{BufReader, Read, Write};
use std::net::{TcpListener, TcpStream};
use std::path::{Path, PathBuf};
use std::sync::{Arc, Mutex};

/// A way to misbehave when answering a request.
#[derive(Clone, Debug)]
pub enum Manner {
    /// Respond with 404.
    Missing,
    /// Close the connection after this many bytes.
    Cut(usize),
    /// Close the connection after half of the requested bytes.
    CutInHalf,
    /// Stall after this many bytes.
    Stall(usize),
    /// Send these bytes instead of the file.
    Other(Vec<u8>),
    /// Send the whole file, ignoring any requested range.
    Whole,
    Redirect(String),
    /// Send an endless body.
    Endless,
    /// Send one byte per second.
    Trickle,
}

/// The response of a [`Server::routed`] server for a path.
pub enum Route {
    /// The file, or 404 if it does not exist.
    File(PathBuf),
    Reply {
        status: u16,
        headers: Vec<(String, String)>,
        body: Vec<u8>,
    },
}

impl Route {
    /// A status with a small web page, as real servers send with errors and redirects.
    pub fn page(status: u16, headers: &[(&str, &str)]) -> Self {
        Self::Reply {
            status,
            headers: headers
                .iter()
                .chain(&[("Content-Type", "text/html")])
                .map(|&(name, value)| (name.to_owned(), value.to_owned()))
                .collect(),
            body: format!("<!DOCTYPE html>\n<title>{status}</title>\n").into_bytes(),
        }
    }
}

/// Decodes the percent escapes of a path.
pub fn decode(path: &str) -> String {
    let mut parts = path.split('%');
    let mut bytes = parts.next().unwrap().as_bytes().to_vec();
    for part in parts {
        let (hex, rest) = part.split_at(2);
        bytes.push(u8::from_str_radix(hex, 16).unwrap());
        bytes.extend(rest.as_bytes());
    }
    String::from_utf8(bytes).unwrap()
}

#[derive(Default)]
struct Manners {
    once: BTreeMap<String, VecDeque<Manner>>,
    always: BTreeMap<String, Manner>,
    periodic: Option<(usize, Manner)>,
    asked: Vec<String>,
    /// Bytes of files, without headers.
    sent: usize,
}

/// A web server that runs until the test binary exits.
pub struct Server {
    address: String,
    manners: Arc<Mutex<Manners>>,
}

impl Server {
    /// Serves the files under `dir`.
    pub fn start(dir: &Path) -> Self {
        let dir = dir.to_owned();
        Self::routed(move |path| Route::File(dir.join(decode(path))))
    }

    /// Serves `dir` like a public bucket of Amazon S3. It reads `+` as a space (see `pkgAcquire::URIEncode` in
    /// apt's apt-pkg/acquire.cc), and answers 403 for a missing key unless listing is allowed (S3 API
    /// reference, GetObject, "Permissions").
    pub fn s3(dir: &Path) -> Self {
        let dir = dir.to_owned();
        Self::routed(move |path| {
            let file = dir.join(decode(&path.replace('+', " ")));
            if file.is_file() {
                Route::File(file)
            } else {
                Route::page(403, &[])
            }
        })
    }

    /// Starts a server that responds using `router`, which gets each raw path without its leading
    /// slash.
    pub fn routed(router: impl Fn(&str) -> Route + Send + Sync + 'static) -> Self {
        Self::routed_at("127.0.0.1:0", router)
    }

    /// Like [`Self::routed`], at an address of the calling thread's network namespace.
    pub fn routed_at(
        address: &str,
        router: impl Fn(&str) -> Route + Send + Sync + 'static,
    ) -> Self {
        let listener = TcpListener::bind(address).unwrap();
        let address = format!("http://{}", listener.local_addr().unwrap());
        let manners: Arc<Mutex<Manners>> = Arc::default();
        let (router, told) = (Arc::new(router), Arc::clone(&manners));
        std::thread::spawn(move || {
            for stream in listener.incoming().map_while(Result::ok) {
                let (router, told) = (Arc::clone(&router), Arc::clone(&told));
                // Ignore errors, since the tests expect clients to disconnect.
                std::thread::spawn(move || drop(answer(stream, &*router, &told)));
            }
        });
        Self { address, manners }
    }

    pub fn url(&self, path: &str) -> String {
        format!("{}/{path}", self.address)
    }

    /// Queues one misbehaviour for each of the next requests to `path`.
    pub fn once(&self, path: &str, manners: impl IntoIterator<Item = Manner>) {
        let mut told = self.manners.lock().unwrap();
        told.once
            .entry(path.to_owned())
            .or_default()
            .extend(manners);
    }

    /// Sets the misbehaviour for all requests to `path`.
    pub fn always(&self, path: &str, manner: Manner) {
        self.manners
            .lock()
            .unwrap()
            .always
            .insert(path.to_owned(), manner);
    }

    /// Sets the misbehaviour for every `period`th request.
    pub fn every(&self, period: usize, manner: Manner) {
        self.manners.lock().unwrap().periodic = Some((period, manner));
    }

    /// Returns the number of bytes of files that were sent.
    pub fn bytes_sent(&self) -> usize {
        self.manners.lock().unwrap().sent
    }

    /// Clears all configured misbehaviour.
    pub fn behave(&self) {
        let mut told = self.manners.lock().unwrap();
        told.once.clear();
        told.always.clear();
        told.periodic = None;
    }

    /// Returns all requested paths in order.
    pub fn asked(&self) -> Vec<String> {
        self.manners.lock().unwrap().asked.clone()
    }

    /// Returns the number of requests for `path`.
    pub fn times(&self, path: &str) -> usize {
        let told = self.manners.lock().unwrap();
        told.asked.iter().filter(|asked| *asked == path).count()
    }
}

fn answer(
    mut stream: TcpStream,
    router: &dyn Fn(&str) -> Route,
    manners: &Mutex<Manners>,
) -> std::io::Result<()> {
    let mut reader = BufReader::new(stream.try_clone()?);
    let request = Request::read(&mut reader)?;
    let url = request.target.trim_start_matches('/');
    let path = decode(url);
    let manner = {
        let mut told = manners.lock().unwrap();
        told.asked.push(path.clone());
        told.once
            .get_mut(&path)
            .and_then(VecDeque::pop_front)
            .or_else(|| told.always.get(&path).cloned())
            .or_else(|| {
                let (period, manner) = told.periodic.clone()?;
                told.asked.len().is_multiple_of(period).then_some(manner)
            })
    };
    match &manner {
        Some(Manner::Redirect(to)) => {
            return write_head(&mut stream, 302, &[("Location".to_owned(), to.clone())], 0);
        }
        Some(Manner::Endless | Manner::Trickle) => {
            write_head(&mut stream, 200, &[], usize::MAX / 2)?;
            let slow = matches!(manner, Some(Manner::Trickle));
            // Keep sending until the client disconnects.
            loop {
                if slow {
                    stream.write_all(b"x")?;
                    std::thread::sleep(std::time::Duration::from_secs(1));
                } else {
                    stream.write_all(&[b'x'; 1 << 16])?
                }
            }
        }
        _ => {}
    }
    let file = match &manner {
        Some(Manner::Missing) => None,
        Some(Manner::Other(bytes)) => Some(bytes.clone()),
        _ => match router(url) {
            Route::File(file) => fs_err::read(file).ok(),
            Route::Reply {
                status,
                headers,
                body,
            } => return write_response(&mut stream, status, &headers, &body),
        },
    };
    let Some(file) = file else {
        return write_head(&mut stream, 404, &[], 0);
    };
    let from = (request.range_start())
        .filter(|from| *from < file.len() && !matches!(manner, Some(Manner::Whole)))
        .unwrap_or(0);
    let body = &file[from..];
    let (len, total) = (body.len(), file.len());
    if from == 0 {
        write_head(&mut stream, 200, &[], len)?;
    } else {
        let range = format!("bytes {from}-{}/{total}", total - 1);
        write_head(
            &mut stream,
            206,
            &[("Content-Range".to_owned(), range)],
            len,
        )?;
    }
    let sent = match manner {
        Some(Manner::Cut(most) | Manner::Stall(most)) => most.min(len),
        Some(Manner::CutInHalf) => len / 2,
        _ => len,
    };
    manners.lock().unwrap().sent += sent;
    stream.write_all(&body[..sent])?;
    if matches!(manner, Some(Manner::Stall(_))) {
        // Block until the client disconnects.
        reader.read_to_end(&mut Vec::new())?;
    }
    Ok(())
}
