//! One connection to a node, which carries many requests at once.
//!
//! A caller only appends a whole frame to a buffer, and the task of the connection writes it. A dropped future
//! therefore never leaves half a frame, and the requests of many callers share one system call.

use std::collections::HashMap;
use std::convert::Infallible;
use std::sync::{Arc, Mutex};
use std::time::Duration;

use futures_util::future::{BoxFuture, try_join3};
use socket2::{SockRef, TcpKeepalive};
use tokio::io::{AsyncRead, AsyncReadExt, AsyncWrite, AsyncWriteExt};
use tokio::net::TcpStream;
use tokio::sync::{Notify, mpsc, oneshot};
use tokio_rustls::TlsConnector;
use tokio_rustls::rustls::pki_types::ServerName;

use super::routes::{Address, Topology};
use crate::wire::{self, Body, Decoder, Reply, reply, request};
use crate::{Code, Error, Result, Retry, lock};

const FRAME_BYTES_MAX: usize = 1 << 30;
const UNSENT_BYTES_MAX: usize = 64 << 20;
const WRITE_BYTES: usize = 256 << 10;
// A node that owes replies is pinged after 1.5 seconds of silence, and given up after 3. Counting ticks instead of
// time keeps a pause of this process from being taken for silence.
const TICK: Duration = Duration::from_millis(500);
const PING_TICKS: u32 = 3;
const SILENT_TICKS_MAX: u32 = 6;
// Firewalls forget idle connections. These probes prevent that, or end the connection early.
const KEEPALIVE: TcpKeepalive =
    TcpKeepalive::new().with_time(Duration::from_secs(4)).with_interval(Duration::from_secs(1));

pub enum Login {
    Anonymous,
    Password(String, String),
    Token(Box<dyn Fn() -> BoxFuture<'static, Result<String>> + Send + Sync>),
}

/// The settings with which connections are opened.
pub struct Dial {
    pub seeds: Vec<Address>,
    pub login: Login,
    pub tls: Option<TlsConnector>,
    pub timeout: Duration,
}

trait Socket: AsyncRead + AsyncWrite + Send + Unpin {}
impl<S: AsyncRead + AsyncWrite + Send + Unpin> Socket for S {}

fn broken(cause: std::io::Error) -> Error {
    Error::unavailable(cause.to_string())
}

async fn receive(socket: &mut (impl AsyncRead + Unpin), decoder: &mut Decoder) -> Result<()> {
    match socket.read_buf(decoder.space()).await.map_err(broken)? {
        0 => Err(Error::unavailable("the node has closed the connection")),
        _ => Ok(()),
    }
}

impl Dial {
    async fn socket(&self, Address { host, port }: &Address) -> std::io::Result<Box<dyn Socket>> {
        let socket = TcpStream::connect((host.as_str(), *port)).await?;
        socket.set_nodelay(true)?;
        SockRef::from(&socket).set_tcp_keepalive(&KEEPALIVE)?;
        let Some(tls) = &self.tls else { return Ok(Box::new(socket)) };
        let name = ServerName::try_from(host.clone()).map_err(std::io::Error::other)?;
        Ok(Box::new(tls.connect(name, socket).await?))
    }

    /// Connects and logs in.
    pub async fn open(&self, address: &Address) -> Result<(Link, Topology)> {
        let credentials = match &self.login {
            Login::Anonymous => None,
            Login::Password(user, password) => Some(body![1_u8, user, password]),
            Login::Token(token) => Some(body![2_u8, token().await?]),
        };
        let hello = body![1_u8, 1_u8, "envelopedb-rust", env!("CARGO_PKG_VERSION"), credentials, body![], true];
        let (mut out, mut decoder) = (wire::PREAMBLE.to_vec(), Decoder::new());
        wire::write_frame(&mut out, request::HELLO, 1, &[&hello]);
        let mut socket = self.socket(address).await.map_err(broken)?;
        socket.write_all(&out).await.map_err(broken)?;
        socket.flush().await.map_err(broken)?;
        let welcome = loop {
            match decoder.next()? {
                Some((_, answer)) if answer.kind != reply::TOPOLOGY => break answer.checked()?,
                Some(_) => {}
                None => receive(&mut socket, &mut decoder).await?,
            }
        };
        let mut fields = welcome.expect(reply::WELCOME)?;
        let (_version, _release, node, _compression) = (fields.skip()?, fields.skip()?, fields.text()?, fields.skip()?);
        let mut limits = fields.list()?;
        let (_key, _value, frame_bytes_max) = (limits.skip()?, limits.skip()?, limits.int::<usize>()?);
        decoder.frame_bytes_max = frame_bytes_max.min(FRAME_BYTES_MAX);
        let connection = Arc::new(Connection {
            node: node.into(),
            address: address.clone(),
            frame_bytes_max: decoder.frame_bytes_max,
            state: Mutex::default(),
            has_unsent: Notify::new(),
        });
        Ok((Link { connection, socket, decoder }, Topology::read(&mut fields.list()?)?))
    }
}

/// The socket of a connection. Dropping it ends the connection, also when its task is aborted.
pub struct Link {
    pub connection: Arc<Connection>,
    socket: Box<dyn Socket>,
    decoder: Decoder,
}

impl Link {
    /// Moves frames in both directions until the connection fails. If that is by silence, it calls `silent` first.
    pub async fn serve(mut self, learn: impl Fn(Topology) -> Result<()>, silent: impl FnOnce()) -> Error {
        let (connection, decoder) = (&self.connection, &mut self.decoder);
        let (mut reader, writer) = tokio::io::split(&mut self.socket);
        let reading = async {
            loop {
                while let Some((id, answer)) = decoder.next()? {
                    match id {
                        0 if answer.kind == reply::TOPOLOGY => {
                            learn(Topology::read(&mut answer.expect(answer.kind)?)?)?
                        }
                        0 => drop(answer.checked()?),
                        _ => connection.deliver(id, answer)?,
                    }
                }
                receive(&mut reader, decoder).await?;
                connection.note_life();
            }
        };
        let listening = connection.listen(silent);
        let ended: Result<(Infallible, _, _)> = try_join3(reading, connection.write(writer), listening).await;
        let Err(error) = ended;
        connection.end(error.message());
        error
    }
}

impl Drop for Link {
    fn drop(&mut self) {
        self.connection.end("the client has closed the connection");
    }
}

enum Receiver {
    One(oneshot::Sender<Reply>),
    Many(mpsc::Sender<Reply>),
    Nobody,
}

#[derive(Default)]
struct State {
    unsent: Vec<u8>,
    /// A cancelled request stays here until its last reply, so that its id is not used again.
    waiting: HashMap<u32, Receiver>,
    last_id: u32,
    silent_ticks: u32,
    is_probed: bool,
    end: Option<String>,
}

pub struct Connection {
    /// The name of the node.
    pub node: Arc<str>,
    address: Address,
    frame_bytes_max: usize,
    state: Mutex<State>,
    has_unsent: Notify,
}

impl Connection {
    pub fn is_open(&self) -> bool {
        lock(&self.state).end.is_none()
    }

    /// A probed connection gets no new calls until it has received something.
    pub fn is_probed(&self) -> bool {
        lock(&self.state).is_probed
    }

    pub fn probe(&self) {
        lock(&self.state).is_probed = true;
        self.post(request::PING, &body![0_u8]);
    }

    /// Pings a node that owes replies and has sent nothing since the last tick. Any answer ends that silence.
    pub fn ping_if_silent(&self) -> bool {
        let is_silent = lock(&self.state).silent_ticks > 0;
        if is_silent {
            self.post(request::PING, &body![0_u8]);
        }
        is_silent
    }

    fn note_life(&self) {
        let mut state = lock(&self.state);
        state.silent_ticks = 0;
        state.is_probed = false;
    }

    /// Sends a request that has one reply.
    pub async fn ask(&self, kind: u8, parts: &[&Body]) -> Result<Reply> {
        /// Cancels the request if its future is dropped.
        struct Open<'a>(&'a Connection, u32);
        impl Drop for Open<'_> {
            fn drop(&mut self) {
                self.0.cancel(self.1);
            }
        }
        let (sender, receiver) = oneshot::channel();
        let open = Open(self, self.send(kind, parts, Receiver::One(sender))?);
        let answer = receiver.await;
        std::mem::forget(open);
        answer.map_err(|_| self.lost())?.checked()
    }

    /// Sends a request that has a reply for each credit, and perhaps an error after these.
    pub fn subscribe(self: Arc<Self>, kind: u8, parts: &[&Body], credits: u8) -> Result<Subscription> {
        let (sender, replies) = mpsc::channel(usize::from(credits) + 1);
        Ok(Subscription { id: self.send(kind, parts, Receiver::Many(sender))?, connection: self, replies })
    }

    /// Sends a request whose reply does not matter, unless the connection has ended.
    pub fn post(&self, kind: u8, body: &Body) {
        self.send(kind, &[body], Receiver::Nobody).ok();
    }

    fn send(&self, kind: u8, parts: &[&Body], receiver: Receiver) -> Result<u32> {
        let (bytes, most) = (wire::frame_bytes(parts), self.frame_bytes_max);
        if bytes > most {
            let message = format!("the request has {bytes} bytes, and the node allows {most}");
            return Err(Error::new(Code::TooLarge, Retry::Never, message));
        }
        let state = &mut *lock(&self.state);
        if let Some(reason) = &state.end {
            return Err(Error::unavailable(reason));
        }
        if state.unsent.len() > UNSENT_BYTES_MAX && !matches!(receiver, Receiver::Nobody) {
            return Err(Error::new(Code::Overloaded, Retry::Safe, "the node reads requests too slowly"));
        }
        let id = loop {
            state.last_id = state.last_id % u32::MAX + 1;
            if !state.waiting.contains_key(&state.last_id) {
                break state.last_id;
            }
        };
        state.waiting.insert(id, receiver);
        self.append(state, kind, id, parts);
        Ok(id)
    }

    fn append(&self, state: &mut State, kind: u8, id: u32, parts: &[&Body]) {
        if state.unsent.is_empty() {
            self.has_unsent.notify_one();
        }
        wire::write_frame(&mut state.unsent, kind, id, parts);
    }

    fn cancel(&self, id: u32) {
        self.tell(id, request::CANCEL, &body![id]);
    }

    fn tell(&self, id: u32, kind: u8, body: &Body) {
        let state = &mut *lock(&self.state);
        if state.waiting.contains_key(&id) {
            self.append(state, kind, 0, &[body]);
        }
    }

    fn deliver(&self, id: u32, answer: Reply) -> Result<()> {
        let receiver = match (answer.has_more()?, &mut lock(&self.state).waiting) {
            (true, waiting) => match waiting.get(&id) {
                Some(Receiver::Many(sender)) => Some(Receiver::Many(sender.clone())),
                _ => None,
            },
            (false, waiting) => waiting.remove(&id),
        };
        // A receiver that was dropped has cancelled its request.
        match receiver.ok_or_else(|| Error::protocol("the node answers a request that is not open"))? {
            Receiver::One(sender) => drop(sender.send(answer)),
            Receiver::Many(sender) => {
                if let Err(mpsc::error::TrySendError::Full(_)) = sender.try_send(answer) {
                    return Err(Error::protocol("the node sends more pages than it has credits"));
                }
            }
            Receiver::Nobody => {}
        }
        Ok(())
    }

    async fn write(&self, mut socket: impl AsyncWrite + Unpin) -> Result<Infallible> {
        let mut sending = Vec::new();
        loop {
            self.has_unsent.notified().await;
            // The other tasks that are ready add their requests first.
            tokio::task::yield_now().await;
            std::mem::swap(&mut sending, &mut lock(&self.state).unsent);
            for chunk in sending.chunks(WRITE_BYTES) {
                socket.write_all(chunk).await.map_err(broken)?;
                // A ping waits behind a large request, so the progress of that request is the sign of life.
                if chunk.len() == WRITE_BYTES {
                    lock(&self.state).silent_ticks = 0;
                }
            }
            socket.flush().await.map_err(broken)?;
            sending.clear();
            sending.shrink_to(WRITE_BYTES);
        }
    }

    async fn listen(&self, silent: impl FnOnce()) -> Result<Infallible> {
        loop {
            tokio::time::sleep(TICK).await;
            let silent_ticks = {
                let mut state = lock(&self.state);
                state.silent_ticks = if state.waiting.is_empty() { 0 } else { state.silent_ticks + 1 };
                state.silent_ticks
            };
            if silent_ticks == PING_TICKS {
                self.post(request::PING, &body![0_u8]);
            } else if silent_ticks > SILENT_TICKS_MAX {
                silent();
                return Err(Error::unavailable(format!("the node was silent for {:?}", TICK * SILENT_TICKS_MAX)));
            }
        }
    }

    pub fn end(&self, reason: &str) {
        let mut state = lock(&self.state);
        let end = state.end.take().unwrap_or_else(|| format!("{}: {reason}", self.address));
        let ended = std::mem::replace(&mut *state, State { end: Some(end), ..State::default() });
        drop(state);
        // Dropping the senders wakes their callers.
        drop(ended);
    }

    fn lost(&self) -> Error {
        let reason = lock(&self.state).end.clone().unwrap_or_default();
        Error::new(Code::UnknownOutcome, Retry::Unknown, format!("{reason}; the call may have been executed"))
    }
}

/// The replies to a scan or a watch. Dropping it cancels the request.
pub struct Subscription {
    pub connection: Arc<Connection>,
    id: u32,
    replies: mpsc::Receiver<Reply>,
}

impl Subscription {
    pub async fn next(&mut self) -> Result<Reply> {
        let answer = self.replies.recv().await.ok_or_else(|| self.connection.lost())?;
        self.connection.tell(self.id, request::CREDIT, &body![self.id, 1_u8]);
        answer.checked()
    }
}

impl Drop for Subscription {
    fn drop(&mut self) {
        self.connection.cancel(self.id);
    }
}
