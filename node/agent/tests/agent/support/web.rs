//! An HTTPS file server and an HTTP proxy on loopback.

use std::collections::BTreeMap;
use std::io::{self, BufRead, BufReader, Read, Write};
use std::net::{Shutdown, SocketAddr, TcpListener, TcpStream};
use std::sync::{Arc, Mutex, MutexGuard};
use std::thread;

use rcgen::{BasicConstraints, Certificate, CertificateParams, CertifiedIssuer, DnType, IsCa, KeyPair};
use rustls::pki_types::PrivateKeyDer;
use rustls::{ServerConfig, ServerConnection, StreamOwned};

/// The credentials that both servers require.
pub const CREDENTIALS: &str = "ci:sesame";
const AUTHORIZATION: &str = "Basic Y2k6c2VzYW1l";

/// A name that the certificate has beside the loopback address.
pub const HOST: &str = "depot.corp.example";

/// What the server holds, how it misbehaves, and what it has sent.
#[derive(Default)]
pub struct Site {
    pub files: BTreeMap<String, Vec<u8>>,
    pub redirects: BTreeMap<String, String>,
    /// The server sends nothing beyond this offset, and leaves the connection open.
    pub stalls_at: Option<usize>,
    /// The server closes the connection after this many bytes of a body.
    pub closes_after: Option<usize>,
    /// This many bodies each get another wrong byte.
    pub damage_count: usize,
    /// The server needs no credentials.
    pub is_public: bool,
    /// The number of requests that had credentials.
    pub password_count: usize,
    pub request_count: usize,
    /// Every answer has the status 500.
    pub is_broken: bool,
    pub ignores_ranges: bool,
    pub omits_length: bool,
    /// The length of each body that was sent.
    pub sent: Vec<usize>,
}

/// An HTTPS server with a private CA.
pub struct WebServer {
    pub address: SocketAddr,
    pub ca_pem: String,
    site: Arc<Mutex<Site>>,
}

impl WebServer {
    pub fn start() -> Self {
        let mut ca = CertificateParams::default();
        ca.is_ca = IsCa::Ca(BasicConstraints::Unconstrained);
        let key = KeyPair::generate().unwrap();
        // OpenSSL finds an issuer by its name.
        ca.distinguished_name.push(DnType::CommonName, uuid::Uuid::new_v4().to_string());
        let ca = CertifiedIssuer::self_signed(ca, KeyPair::generate().unwrap()).unwrap();
        let leaf = CertificateParams::new(["127.0.0.1", HOST].map(str::to_owned)).unwrap();
        Self::serve(&leaf.signed_by(&key, &ca).unwrap(), &key, ca.pem())
    }

    /// A server whose `ca_pem` is its own certificate.
    pub fn self_signed(certificate: &CertificateParams) -> Self {
        let key = KeyPair::generate().unwrap();
        let certificate = certificate.self_signed(&key).unwrap();
        Self::serve(&certificate, &key, certificate.pem())
    }

    fn serve(leaf: &Certificate, key: &KeyPair, ca_pem: String) -> Self {
        let tls = ServerConfig::builder_with_provider(rollcall_tls::provider())
            .with_safe_default_protocol_versions()
            .unwrap()
            .with_no_client_auth()
            .with_single_cert(vec![leaf.der().clone()], PrivateKeyDer::Pkcs8(key.serialize_der().into()));
        let (tls, site) = (Arc::new(tls.unwrap()), Arc::<Mutex<Site>>::default());
        let served = Arc::clone(&site);
        let address = listen(move |socket| {
            let mut stream = StreamOwned::new(ServerConnection::new(Arc::clone(&tls)).unwrap(), socket);
            let request = Request::read(&mut stream)?;
            let (head, body) = served.lock().unwrap().answer(&request);
            write!(stream, "HTTP/1.1 {head}\r\nconnection: close\r\n\r\n")?;
            stream.write_all(&body)?;
            stream.flush()?;
            if served.lock().unwrap().closes_after.is_some() {
                return Ok(());
            }
            io::copy(&mut stream, &mut io::sink()).map(drop)
        });
        Self { address, ca_pem, site }
    }

    pub fn site(&self) -> MutexGuard<'_, Site> {
        self.site.lock().unwrap()
    }
}

impl Site {
    fn answer(&mut self, request: &Request) -> (String, Vec<u8>) {
        let empty = |head: &str| (format!("{head}\r\ncontent-length: 0"), Vec::new());
        self.request_count += 1;
        if self.is_broken {
            return empty("500 Internal Server Error");
        }
        self.password_count += usize::from(request.headers.contains_key("authorization"));
        if !self.is_public && !request.is_authorized("authorization") {
            return empty("401 Unauthorized");
        }
        if let Some(location) = self.redirects.get(&request.target) {
            return empty(&format!("302 Found\r\nlocation: {location}"));
        }
        let Some(file) = self.files.get(&request.target) else { return empty("404 Not Found") };
        let range = request.headers.get("range").filter(|_| !self.ignores_ranges);
        let (first, last) = range.map_or(("0", ""), |range| range["bytes=".len()..].split_once('-').unwrap());
        let (first, last): (usize, usize) = (first.parse().unwrap(), last.parse().unwrap_or(file.len() - 1));
        if first > last {
            return empty("416 Range Not Satisfiable");
        }
        let mut head = match range {
            Some(_) => format!("206 Partial Content\r\ncontent-range: bytes {first}-{last}/{}", file.len()),
            None => "200 OK".to_owned(),
        };
        head += &format!("\r\netag: \"{}\"", blake3::hash(file));
        if !self.omits_length {
            head += &format!("\r\ncontent-length: {}", last + 1 - first);
        }
        let mut body = file[first..self.stalls_at.unwrap_or(last + 1)].to_vec();
        body.truncate(self.closes_after.unwrap_or(usize::MAX));
        if self.damage_count > 0 {
            body[self.damage_count] ^= 1;
            self.damage_count -= 1;
        }
        self.sent.push(body.len());
        (head, body)
    }
}

/// Starts a proxy that connects every tunnel to `server`, whatever address the client asks for.
pub fn start_proxy(server: SocketAddr) -> SocketAddr {
    listen(move |mut client| {
        if !Request::read(&mut client)?.is_authorized("proxy-authorization") {
            return client.write_all(b"HTTP/1.1 407 Proxy Authentication Required\r\n\r\n");
        }
        let server = TcpStream::connect(server)?;
        client.write_all(b"HTTP/1.1 200 OK\r\n\r\n")?;
        let relay = |mut from: &TcpStream, mut to: &TcpStream| {
            let _ = io::copy(&mut from, &mut to);
            to.shutdown(Shutdown::Both)
        };
        thread::scope(|scope| {
            scope.spawn(|| relay(&client, &server));
            relay(&server, &client)
        })
    })
}

/// Starts a server that closes every connection.
pub fn start_dead_end() -> SocketAddr {
    listen(|_| Ok(()))
}

fn listen(serve: impl Fn(TcpStream) -> io::Result<()> + Clone + Send + 'static) -> SocketAddr {
    let listener = TcpListener::bind("127.0.0.1:0").unwrap();
    let address = listener.local_addr().unwrap();
    thread::spawn(move || {
        for socket in listener.incoming().flatten() {
            let serve = serve.clone();
            thread::spawn(move || serve(socket));
        }
    });
    address
}

struct Request {
    target: String,
    headers: BTreeMap<String, String>,
}

impl Request {
    fn read(stream: impl Read) -> io::Result<Self> {
        let mut lines = BufReader::new(stream).lines();
        let first = lines.next().ok_or(io::ErrorKind::UnexpectedEof)??;
        let header = |line: String| line.split_once(": ").map(|(name, value)| (name.to_lowercase(), value.to_owned()));
        let headers = lines.map_while(|line| header(line.ok()?)).collect();
        Ok(Self { target: first.split(' ').nth(1).unwrap().to_owned(), headers })
    }

    fn is_authorized(&self, header: &str) -> bool {
        self.headers.get(header).is_some_and(|value| value == AUTHORIZATION)
    }
}
