//! Runs one HTTP/2 connection and all of its calls in a single task.
//!
//! The task works in rounds. A round reads, starts the new calls, polls those that were woken, and
//! writes their output. Rounds are repeated until there is nothing left to do ([`LocalWaker`]).
//! Tokio's cooperative budget would interrupt a round at an arbitrary point, so it is disabled for
//! this task, which instead yields after [`ROUNDS_MAX`] rounds or [`TURN_CALLS_MAX`] calls.
//! While it waits for its [`Turn`], its rounds read and start nothing.

use super::budget::Budget;
use super::calls::Calls;
use super::head::{Head, Rejection};
use super::holding::Holding;
use super::turns::{Turn, Turns};
use super::waker::LocalWaker;
use super::web::{self, Web, WebHead};
use super::{dispatch, outbound, reflection};
use std::future::{Future, poll_fn};
use std::pin::Pin;
use std::sync::Arc;
use std::sync::atomic::Ordering;
use std::task::{Context, Poll, Waker};
use std::time::Duration;
use tenet_api::{Backend, Caller, Front, Status};
use tenet_base::limits;
use tenet_base::limits::{OWN_UNSENT_BYTES, SCARCE_UNSENT_BYTES};
use tenet_http2::{Connection, Ended, Reason, RequestBody, RequestHead, Responder};
use tokio::io::{AsyncRead, AsyncWrite};
use tokio::sync::watch;
use tokio::time::{Instant, Sleep, sleep_until, timeout};

/// Maximum number of rounds before the task yields to others.
const ROUNDS_MAX: usize = 16;
/// Calls that may start or end before their output is written and the task yields.
const TURN_CALLS_MAX: usize = 512;
/// Maximum number of calls that start together. It is small, because the size of the responses is
/// known only once the calls have run.
const STARTS_MAX: usize = 32;
/// Time for the last frames of a connection to leave.
const CLOSE_TIME: Duration = Duration::from_secs(1);

/// The phases of a shutdown.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum Phase {
    /// There is no shutdown yet.
    Serve,
    /// No new calls are accepted, and open ones may end.
    Drain,
    /// All connections are closed.
    Abort,
}

/// Options of gRPC, most of them from flags.
#[derive(Clone, Debug)]
pub struct GrpcOptions {
    /// Maximum size of a received message.
    pub message_bytes_max: usize,
    /// Maximum number of streams per connection (`--max-concurrent-streams`).
    pub streams_max: u32,
    /// Minimum interval between pings of a client (`--grpc-keepalive-min-time`).
    pub ping_interval_min: Duration,
    /// Time without received data after which the client is pinged
    /// (`--grpc-keepalive-interval`); zero disables pings.
    pub keepalive_interval: Duration,
    /// Timeout for the response to a ping (`--grpc-keepalive-timeout`).
    pub keepalive_timeout: Duration,
}

impl Default for GrpcOptions {
    /// The defaults of the flags.
    fn default() -> Self {
        GrpcOptions {
            message_bytes_max: limits::REQUEST_BYTES_MAX + limits::GRPC_OVERHEAD_BYTES,
            streams_max: u32::MAX,
            ping_interval_min: Duration::from_secs(5),
            keepalive_interval: Duration::from_secs(7200),
            keepalive_timeout: Duration::from_secs(20),
        }
    }
}

/// The state that all connections share.
pub(crate) struct Server<B> {
    pub front: Front<B>,
    pub options: GrpcOptions,
    turns: Turns,
}

impl<B> Server<B> {
    pub(crate) fn new(front: Front<B>, options: GrpcOptions) -> Arc<Server<B>> {
        let turns = Turns::new();
        Arc::new(Server {
            front,
            options,
            turns,
        })
    }
}

/// The state that the calls of one connection share.
///
/// Each call has one reference to it. Only the task of the connection changes the reference count;
/// a count shared by all connections would move between the caches of the cores.
pub(super) struct Link<B> {
    pub server: Arc<Server<B>>,
    /// The client's address, certificate and API version.
    pub caller: Arc<Caller>,
    /// Bytes of incomplete requests.
    pub partial: Arc<Budget>,
    /// Serves requests that are not gRPC, if the connection may have them.
    web: Option<Web<B>>,
}

/// Serves a connection until it ends, the client violates a limit or the server stops. Requests
/// that are not gRPC go to `web`.
pub(crate) async fn serve_connection<B: Backend, S>(
    server: Arc<Server<B>>,
    web: Option<Web<B>>,
    socket: S,
    caller: Caller,
    phase: watch::Receiver<Phase>,
) where
    S: AsyncRead + AsyncWrite + Unpin + Send,
{
    run(server, web, socket, caller, phase, dispatch::serve).await;
}

/// Like [`serve_connection`], but runs each call with `serve`.
pub(super) async fn run<B: Backend, S, C>(
    server: Arc<Server<B>>,
    web: Option<Web<B>>,
    socket: S,
    caller: Caller,
    mut phase: watch::Receiver<Phase>,
    serve: impl Fn(Arc<Link<B>>, Head, RequestBody, Responder) -> C,
) where
    S: AsyncRead + AsyncWrite + Unpin + Send,
    C: Future<Output = ()> + 'static,
{
    let link = Arc::new(Link {
        server,
        caller: Arc::new(caller),
        partial: Arc::default(),
        web,
    });
    let mut driver = Driver::new(socket, link, serve);
    let driving = async {
        loop {
            tokio::select! {
                biased;
                closes = poll_fn(|cx| driver.poll(cx)) => return closes,
                changed = phase.changed() => {
                    let now = changed.map_or(Phase::Abort, |()| *phase.borrow_and_update());
                    match now {
                        Phase::Serve => {}
                        Phase::Drain => driver.connection.drain(),
                        Phase::Abort => return Close::AtOnce,
                    }
                }
            }
        }
    };
    if tokio::task::coop::unconstrained(driving).await == Close::InOrder {
        driver.calls.clear();
        driver.turn = Turn::default();
        // The client may have gone, or not read.
        let _ = Box::pin(timeout(CLOSE_TIME, driver.connection.close())).await;
    }
}

/// How the socket of a connection is closed.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Close {
    AtOnce,
    /// After its last frames.
    InOrder,
}

/// A request that waits to be started.
enum Request {
    Call(Head),
    Rejected(Box<Rejection>),
    Web(Result<Box<WebHead>, Reason>),
    Reflection,
}

impl<B> Link<B> {
    fn read(&self, head: RequestHead<'_>) -> Request {
        if self.web.as_ref().is_some_and(|web| web.takes(head)) {
            return Request::Web(WebHead::read(head, &self.partial).map(Box::new));
        }
        let line = (head.method(), head.path());
        match Head::read(line, head.fields(), &self.caller) {
            Ok(head) => Request::Call(head),
            Err(rejection) if reflection::takes(head, &rejection) => Request::Reflection,
            Err(rejection) => Request::Rejected(rejection),
        }
    }
}

/// Runs the rounds. `C` is the future of one call.
struct Driver<B, S, C, F> {
    connection: Connection<S, Request>,
    calls: Calls<C>,
    link: Arc<Link<B>>,
    keepalive: Keepalive,
    serve: F,
    local: Arc<LocalWaker>,
    waker: Waker,
    /// Calls that have started or ended in this poll of the task.
    turn_calls: usize,
    /// Those that have started; `None` while the connection waits for its turn to start any.
    turn_starts: Option<u32>,
    turn: Turn,
    holding: Holding,
}

impl<B, S, C, F> Driver<B, S, C, F>
where
    B: Backend,
    S: AsyncRead + AsyncWrite + Unpin,
    C: Future<Output = ()> + 'static,
    F: Fn(Arc<Link<B>>, Head, RequestBody, Responder) -> C,
{
    fn new(socket: S, link: Arc<Link<B>>, serve: F) -> Self {
        let options = &link.server.options;
        let of_http2 = tenet_http2::Options {
            streams_max: options.streams_max.min(limits::STREAMS_PER_CONNECTION_MAX),
            // etcd has no policy where HTTP shares the port, and jetcd pings while it is idle.
            ping_interval_min: link.web.is_none().then_some(options.ping_interval_min),
        };
        let local = Arc::new(LocalWaker::default());
        let waker = Waker::from(local.clone());
        Driver {
            connection: Connection::new(socket, &of_http2),
            calls: Calls::new(waker.clone()),
            keepalive: Keepalive::new(options),
            link,
            serve,
            waker,
            local,
            turn_calls: 0,
            turn_starts: None,
            turn: Turn::default(),
            holding: Holding::default(),
        }
    }

    /// Ready when the connection has ended.
    fn poll(&mut self, cx: &mut Context<'_>) -> Poll<Close> {
        let has_turn = self.turn.poll_begin(&self.link.server.turns, cx).is_ready();
        (self.turn_calls, self.turn_starts) = (0, has_turn.then_some(0));
        let reads = self.connection.reads();
        let closed = self.rounds(cx);
        if let Some(calls) = self.turn_starts {
            self.turn.end(calls, self.connection.reads() > reads, cx);
        }
        closed
    }

    fn rounds(&mut self, cx: &mut Context<'_>) -> Poll<Close> {
        let waker = self.waker.clone();
        let mut inner = Context::from_waker(&waker);
        for _ in 0..ROUNDS_MAX {
            self.local.begin(cx.waker());
            if let Poll::Ready(close) = self.round(&mut inner) {
                return Poll::Ready(close);
            }
            if self.local.try_end() {
                return Poll::Pending;
            }
            if self.turn_calls >= TURN_CALLS_MAX {
                break;
            }
        }
        self.local.end();
        cx.waker().wake_by_ref();
        Poll::Pending
    }

    fn round(&mut self, cx: &mut Context<'_>) -> Poll<Close> {
        // The socket is read again only after all requests that were read before have started, which
        // slows a client that is faster than the server. But one that is behind with its responses
        // has to be heard when it enlarges its windows.
        let has_turn = self.turn_starts.is_some();
        let reads = has_turn && (!self.connection.has_requests() || self.is_behind());
        if reads {
            let read = self.connection.poll_read(cx, |head| self.link.read(head));
            if let Poll::Ready(ended) = read {
                return Poll::Ready(self.close(&ended));
            }
        }
        if self.keepalive.poll(&mut self.connection, cx).is_ready() {
            let text = "client did not respond to a ping; closing the connection";
            tracing::debug!(remote = self.link.caller.address, "{text}");
            return Poll::Ready(Close::AtOnce);
        }
        self.run_calls(cx);
        self.calls.trim();
        let unsent_bytes = self.connection.unsent_bytes();
        let written = self.connection.poll_write(cx);
        if self.charge(unsent_bytes, cx).is_err() {
            let text =
                "client does not read, and memory for responses is short; closing the connection";
            tracing::warn!(remote = self.link.caller.address, "{text}");
            return Poll::Ready(Close::AtOnce);
        }
        if (has_turn && !reads) || self.may_start() {
            cx.waker().wake_by_ref();
        }
        written.map(|ended| self.close(&ended))
    }

    /// Charges what a write has left of `before_bytes`. Fails if the connection was evicted.
    #[inline]
    fn charge(&mut self, before_bytes: usize, cx: &Context<'_>) -> Result<(), Status> {
        if before_bytes <= OWN_UNSENT_BYTES {
            self.holding.release();
            return Ok(());
        }
        let bytes = self.connection.unsent_bytes();
        let held = (bytes.saturating_sub(OWN_UNSENT_BYTES), bytes < before_bytes);
        self.holding.wait(self.link.server.front.budget(), held, cx)
    }

    fn close(&self, ended: &Ended) -> Close {
        match ended {
            Ended::Io(_) => Close::AtOnce,
            Ended::Closed | Ended::Drained => Close::InOrder,
            Ended::Violation(error) => {
                let text = "client violated HTTP/2; closing the connection";
                tracing::debug!(remote = self.link.caller.address, %error, "{text}");
                Close::InOrder
            }
        }
    }

    /// Whether so many bytes of responses are unsent that no further calls start.
    fn is_behind(&self) -> bool {
        let bytes = self.connection.unsent_bytes();
        let is_used_up = || self.link.server.front.budget().is_used_up();
        self.has_too_much_with(bytes) || (bytes > OWN_UNSENT_BYTES && is_used_up())
    }

    /// Whether the large responses that its calls hold, with so many queued bytes, keep further calls waiting.
    #[inline]
    fn has_too_much_with(&self, queued_bytes: usize) -> bool {
        let bytes = queued_bytes + self.link.caller.unsent_bytes.load(Ordering::Relaxed);
        bytes > SCARCE_UNSENT_BYTES
            && (bytes > limits::CONNECTION_UNSENT_BYTES_MAX
                || self.link.server.front.budget().is_used_up())
    }

    fn may_start(&self) -> bool {
        self.turn_starts.is_some() && self.connection.has_requests() && !self.is_behind()
    }

    /// Starts calls and polls them, until none has anything to do or the turn is over.
    fn run_calls(&mut self, cx: &mut Context<'_>) {
        while self.turn_calls < TURN_CALLS_MAX {
            if self.may_start() {
                self.start_calls();
            }
            // More calls may be ready then, but these responses are written first.
            let ends_max = TURN_CALLS_MAX.saturating_sub(self.turn_calls);
            self.turn_calls += self.calls.poll_woken(ends_max);
            if !self.may_start() {
                return;
            }
        }
        cx.waker().wake_by_ref();
    }

    fn start_calls(&mut self) {
        for _ in 0..STARTS_MAX {
            if self.has_too_much_with(0) {
                return;
            }
            let Some((request, body, mut responder)) = self.connection.accept() else {
                return;
            };
            self.turn_calls += 1;
            self.turn_starts = self.turn_starts.map(|calls| calls + 1);
            match request {
                Request::Call(head) => {
                    let call = || (self.serve)(self.link.clone(), head, body, responder);
                    self.turn_calls += usize::from(self.calls.start(call));
                }
                Request::Rejected(rejection) => outbound::reject(responder, &rejection),
                Request::Reflection => {
                    tokio::spawn(reflection::serve(
                        body,
                        responder,
                        self.link.partial.clone(),
                    ));
                }
                Request::Web(Err(reason)) => responder.reset(reason),
                Request::Web(Ok(head)) => {
                    if let Some(web) = self.link.web.clone() {
                        let caller = self.link.caller.clone();
                        tokio::spawn(web::answer(web, caller, head, body, responder));
                    }
                }
            }
        }
    }
}

/// Pings a client that sends nothing, and detects that it is gone.
struct Keepalive {
    interval: Duration,
    timeout: Duration,
    timer: Option<Pin<Box<Sleep>>>,
    /// The number of reads when the timer last fired.
    seen: u64,
    /// Whether a ping was sent when the timer last fired.
    pinged: bool,
}

impl Keepalive {
    fn new(options: &GrpcOptions) -> Keepalive {
        let interval = options.keepalive_interval;
        let timer = (!interval.is_zero())
            .then(|| Instant::now().checked_add(interval))
            .flatten()
            .map(|at| Box::pin(sleep_until(at)));
        Keepalive {
            interval,
            timeout: options.keepalive_timeout,
            timer,
            seen: 0,
            pinged: false,
        }
    }

    /// Ready when the client did not respond in time.
    fn poll<S>(&mut self, connection: &mut Connection<S, Request>, cx: &mut Context<'_>) -> Poll<()>
    where
        S: AsyncRead + AsyncWrite + Unpin,
    {
        let Some(timer) = &mut self.timer else {
            return Poll::Pending;
        };
        while timer.as_mut().poll(cx).is_ready() {
            let reads = connection.reads();
            let silent = reads == std::mem::replace(&mut self.seen, reads);
            if silent && self.pinged {
                return Poll::Ready(());
            }
            self.pinged = silent;
            if silent {
                connection.ping();
            }
            let wait = if silent { self.timeout } else { self.interval };
            let Some(at) = Instant::now().checked_add(wait) else {
                self.timer = None;
                break;
            };
            timer.as_mut().reset(at);
        }
        Poll::Pending
    }
}
