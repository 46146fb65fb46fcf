//! The run of a command: its flags, arguments and environment, and the clients that it uses.
//!
//! Invariant: the checks have the same order as in etcdctl. Each has its own exit code and text,
//! and the first failure is reported.

use std::io::Write as _;
use std::sync::Arc;
use std::time::{Instant, SystemTime};

use tenet_cli::env::{self, Finding};
use tenet_cli::flag::{Flag, Group, Kind};
use tenet_cli::go::quote;
use tenet_cli::log::{Entry, Format as LogFormat, Level, Outputs};
use tenet_cli::settings::{Settings, Source};
use tenet_client::proto::{Member, MemberListRequest};
use tenet_client::{Client, Config, ConfigError, Credentials, FailedAttempt, KeepAlive, Observer};
use tenet_tls::{ClientFlags, ClientTls};
use tokio::runtime::Runtime;
use tokio::task::JoinSet;

use crate::display::{Answer, Display, Format};
use crate::failure::{Exit, Failure};
use crate::flags;
use crate::prompt;
use crate::tree::Path;

/// The prefix of environment variables.
const ENV_PREFIX: &str = "ETCDCTL";

/// A command that is being run.
pub(crate) struct Invocation {
    pub(crate) path: Path,
    pub(crate) settings: Settings,
    /// The arguments that are not flags. Keys and values are bytes, not text.
    pub(crate) args: Vec<Vec<u8>>,
    /// All arguments of the program, unchanged.
    pub(crate) line: Vec<Vec<u8>>,
    /// The program's name in its own messages.
    pub(crate) program: &'static str,
}

/// The settings for clients and output, and the runtime for calls.
pub(crate) struct Session {
    pub(crate) config: Config,
    pub(crate) display: Display,
    pub(crate) runtime: Runtime,
    dial_timeout: std::time::Duration,
}

impl Invocation {
    /// The arguments as text, for those that are words or numbers.
    pub(crate) fn text_args(&self) -> Vec<String> {
        self.args
            .iter()
            .map(|arg| String::from_utf8_lossy(arg).into_owned())
            .collect()
    }

    /// The value of a flag that must be given.
    pub(crate) fn required(&self, flag: &'static Flag) -> Result<String, Failure> {
        let setting = self.settings.get(flag);
        if !setting.is_given() {
            let text = format!("required flag(s) \"{}\" not set", flag.name);
            return Err(Failure::misused(text));
        }
        Ok(self.settings.text(flag).to_owned())
    }

    /// The arguments as names of users and roles.
    pub(crate) fn names(&self) -> Result<Vec<String>, Failure> {
        self.args.iter().map(|arg| utf8(arg)).collect()
    }

    /// The deadline of a short command that starts now. As in etcdctl, an environment variable for
    /// it only counts if the command reads the environment before.
    pub(crate) fn deadline(&self) -> Instant {
        let timeout = self.settings.duration(&flags::COMMAND_TIMEOUT).to_std();
        let now = Instant::now();
        // A timeout that overflows the clock counts as a year.
        now.checked_add(timeout)
            .unwrap_or(now + std::time::Duration::from_secs(31_536_000))
    }

    /// Applies the environment, and prepares the clients.
    pub(crate) fn session(&mut self) -> Result<Session, Failure> {
        self.apply_environment()?;
        if self.settings.bool(&flags::DEBUG) {
            self.print_settings();
        }
        let runtime = tokio::runtime::Builder::new_current_thread()
            .enable_all()
            .build()
            .map_err(|error| Failure::new(Exit::Error, format!("cannot wait for I/O: {error}")))?;
        let mut config = Config::new(self.endpoints(&runtime)?);
        let duration = |flag| self.settings.duration(flag).to_std();
        config.keep_alive = KeepAlive::after(
            duration(&flags::KEEPALIVE_TIME),
            duration(&flags::KEEPALIVE_TIMEOUT),
        );
        config.limit_messages(
            self.settings.int(&flags::MAX_REQUEST_BYTES),
            self.settings.int(&flags::MAX_RECV_BYTES),
        );
        config.tls = self.tls()?;
        config.credentials = self.credentials()?;
        let display = self.display()?;
        let settings = &self.settings;
        config.observer = Some(Arc::new(AttemptLog {
            logger: "etcd-client",
        }));
        let dial_timeout = settings.duration(&flags::DIAL_TIMEOUT).to_std();
        Ok(Session {
            config,
            display,
            runtime,
            dial_timeout,
        })
    }

    /// Only the flags that a command inherits have variables.
    fn apply_environment(&mut self) -> Result<(), Failure> {
        let groups = self.path.of_environment();
        let mut inherited = Settings::new(&groups);
        for flag in flags_of(&groups) {
            let setting = self.settings.get(flag);
            inherited.put(flag, setting.value.clone(), setting.source);
        }
        let variables = std::env::vars_os().map(|(name, value)| {
            (
                name.to_string_lossy().into_owned(),
                value.to_string_lossy().into_owned(),
            )
        });
        // The command reads some variables itself.
        let own = self.path.command().variables;
        let variables: Vec<env::Variable> = variables
            .filter(|(name, _)| !own.contains(&&name[..]))
            .collect();
        // As in etcdctl, an invalid value is ignored without a message.
        let report = env::apply(&mut inherited, ENV_PREFIX, &variables, env::give_as_ctl);
        for finding in &report.findings {
            match finding {
                Finding::Used(_) => {}
                Finding::Unknown(name) => log(&Entry::new(
                    Level::Warn,
                    "unrecognized environment variable",
                )
                .with("environment-variable", name.as_str())),
                Finding::Conflict(name) => {
                    let text = "conflicting environment variable is shadowed by corresponding \
                                command-line flag (either unset environment variable or disable \
                                flag))";
                    log(&Entry::new(Level::Fatal, text).with("environment-variable", name.as_str()));
                    return Err(Failure::silent(Exit::Error));
                }
            }
        }
        for flag in flags_of(&groups) {
            let setting = inherited.get(flag);
            if setting.source == Source::Environment {
                self.settings
                    .put(flag, setting.value.clone(), setting.source);
            }
        }
        Ok(())
    }

    /// Prints the flags with their variable names, for `--debug`.
    fn print_settings(&self) {
        let groups = self.path.of_environment();
        let mut flags: Vec<&Flag> = flags_of(&groups).collect();
        flags.sort_by_key(|flag| flag.name);
        let mut err = std::io::stderr().lock();
        for flag in flags {
            let value = &self.settings.get(flag).value;
            let value = match flag.kind {
                Kind::List => format!("[{value}]"),
                _ => value.to_string(),
            };
            let _ = writeln!(err, "{}={value}", flag.env_name(ENV_PREFIX));
        }
    }

    /// The endpoints from the SRV records of --discovery-srv, or else from --endpoints.
    fn endpoints(&self, runtime: &Runtime) -> Result<Vec<String>, Failure> {
        let settings = &self.settings;
        let domain = settings.text(&flags::DISCOVERY_SRV);
        let given = settings.list(&flags::ENDPOINTS).iter();
        let given = given.map(|endpoint| endpoint.trim().to_owned()).collect();
        if domain.is_empty() {
            return Ok(given);
        }
        let suffix = settings.text(&flags::DISCOVERY_SRV_NAME);
        let found = runtime.block_on(tenet_client::discover(domain, suffix));
        let mut found = found.map_err(|error| Failure::new(Exit::Error, error.to_string()))?;
        if !settings.bool(&flags::INSECURE_DISCOVERY) {
            let mut err = std::io::stderr().lock();
            found.retain(|member| {
                let has_tls = member.has_tls();
                if !has_tls {
                    let url = quote(&member.url);
                    let _ = writeln!(err, "ignoring discovered insecure endpoint {url}");
                }
                has_tls
            });
        }
        match found.is_empty() {
            false => Ok(found.into_iter().map(|member| member.url).collect()),
            true if settings.get(&flags::ENDPOINTS).is_given() => Ok(given),
            true => {
                let text = format!(
                    "the SRV records of {domain} list only endpoints without TLS; accept them with \
                     --insecure-discovery, or name others with --endpoints"
                );
                Err(Failure::new(Exit::Error, text))
            }
        }
    }

    /// The TLS settings from the flags; `None` without TLS.
    fn tls(&self) -> Result<Option<ClientTls>, Failure> {
        let paths = [&flags::CERT, &flags::KEY, &flags::CACERT].map(|flag| {
            let path = self.settings.text(flag);
            if self.settings.get(flag).is_given() && path.is_empty() {
                let text = format!("empty string is passed to --{} option", flag.name);
                return Err(Failure::new(Exit::BadArgs, text));
            }
            Ok(path.to_owned())
        });
        let [certificate, key, trusted_ca] = paths;
        // As in etcdctl, members must have a certificate for the domain that lists them.
        let domain = self.settings.text(&flags::DISCOVERY_SRV);
        let is_checked = !domain.is_empty() && !self.settings.bool(&flags::INSECURE_DISCOVERY);
        let flags = ClientFlags {
            server_name: is_checked.then(|| domain.to_owned()),
            required: !self.settings.bool(&flags::INSECURE_TRANSPORT),
            certificate: certificate?,
            key: key?,
            trusted_ca: trusted_ca?,
            skip_server_verification: self.settings.bool(&flags::INSECURE_SKIP_TLS_VERIFY),
        };
        let tls = flags.tls();
        tls.map_err(|error| Failure::new(Exit::BadArgs, error.to_string()))
    }

    fn credentials(&self) -> Result<Option<Credentials>, Failure> {
        let token = self.settings.text(&flags::AUTH_JWT_TOKEN);
        if !token.is_empty() {
            return Ok(Some(Credentials::Token(token.to_owned())));
        }
        let user = self.settings.text(&flags::USER);
        user_and_password(user, self.settings.text(&flags::PASSWORD), "Password: ")
    }

    fn display(&self) -> Result<Display, Failure> {
        let format = Format::parse(self.settings.text(&flags::WRITE_OUT))?;
        Ok(Display {
            format,
            hex: self.settings.bool(&flags::HEX),
            value_only: false,
        })
    }
}

/// The credentials in `name[:password]` and a separate password. If there is neither password, it is
/// asked for with `question`.
pub(crate) fn user_and_password(
    user: &str,
    password: &str,
    question: &str,
) -> Result<Option<Credentials>, Failure> {
    if user.is_empty() {
        return Ok(None);
    }
    let (user, password) = match user.split_once(':') {
        _ if !password.is_empty() => (user, password.to_owned()),
        Some((user, password)) => (user, password.to_owned()),
        None => (user, prompt::password(question)?),
    };
    // As in etcd's client, an empty user or password means no authentication.
    Ok(
        (!user.is_empty() && !password.is_empty()).then(|| Credentials::Password {
            user: user.to_owned(),
            password,
        }),
    )
}

impl Session {
    /// A client for the given endpoints.
    pub(crate) fn client(&self) -> Result<Client, Failure> {
        self.client_of(self.config.clone())
    }

    /// The members as a leader knows them, each with a client of its own if it has an address.
    /// Where a log-in fails, the calls of that client say why, and the others still work.
    pub(crate) fn members(
        &self,
        client: &Client,
    ) -> Result<Vec<(Member, Option<Client>)>, Failure> {
        let list = self.wait(client.member_list(MemberListRequest::default()))?;
        let mut members = Vec::new();
        for member in list.members {
            let endpoint = member.client_urls.first().cloned();
            let client = endpoint.map(|endpoint| self.new_client(self.config_at(&endpoint)));
            members.push((member, client.transpose()?));
        }
        self.wait(async {
            let clients = members.iter().filter_map(|(_, client)| client.as_ref());
            let clients = clients.map(|client| client.with_timeout(self.dial_timeout));
            let log_in = |client: Client| async move { client.authenticate().await };
            clients.map(log_in).collect::<JoinSet<_>>().join_all().await;
        });
        Ok(members)
    }

    /// A client for one endpoint.
    pub(crate) fn client_at(&self, endpoint: &str) -> Result<Client, Failure> {
        self.client_of(self.config_at(endpoint))
    }

    /// The settings for one endpoint alone.
    pub(crate) fn config_at(&self, endpoint: &str) -> Config {
        Config {
            endpoints: vec![endpoint.to_owned()],
            ..self.config.clone()
        }
    }

    /// A client that has not logged in yet.
    fn new_client(&self, config: Config) -> Result<Client, Failure> {
        // The gRPC layer of etcd's client compares the limits only if both are given.
        let defaults = Config::new(self.config.endpoints.clone());
        let receive_is_given = config.receive_bytes_max != defaults.receive_bytes_max;
        let send_is_given = config.send_bytes_max != defaults.send_bytes_max;
        if receive_is_given && send_is_given && config.send_bytes_max > config.receive_bytes_max {
            let (receive, send) = (config.receive_bytes_max, config.send_bytes_max);
            let text = ConfigError::Limits { receive, send }.to_string();
            return Err(Failure::new(Exit::BadConnection, text));
        }
        Client::new(config).map_err(|error| Failure::new(Exit::BadConnection, error.to_string()))
    }

    /// A client with its own configuration.
    pub(crate) fn client_of(&self, config: Config) -> Result<Client, Failure> {
        let client = self.new_client(config)?;
        let proven = self
            .runtime
            .block_on(async { client.with_timeout(self.dial_timeout).authenticate().await });
        match proven {
            Ok(()) => Ok(client),
            Err(error) => Err(Failure {
                exit: Exit::BadConnection,
                ..Failure::from(error)
            }),
        }
    }

    /// Blocks on a call.
    pub(crate) fn wait<T>(&self, call: impl Future<Output = T>) -> T {
        self.runtime.block_on(call)
    }

    pub(crate) fn show(&self, answer: &Answer<'_>) -> Result<(), Failure> {
        self.display.show(answer)
    }
}

/// An argument that a message of the API has as text. The error is that of gRPC.
pub(crate) fn utf8(arg: &[u8]) -> Result<String, Failure> {
    String::from_utf8(arg.to_vec()).map_err(|_| {
        let text = "rpc error: code = Internal desc = grpc: error while marshaling: string field \
                    contains invalid UTF-8";
        Failure::new(Exit::Error, text)
    })
}

fn flags_of(groups: &[Group]) -> impl Iterator<Item = &'static Flag> {
    groups.iter().flat_map(|group| group.flags.iter().copied())
}

/// Writes a log line.
pub(crate) fn log(entry: &Entry) {
    Outputs::stderr().write(&entry.line(LogFormat::Json, SystemTime::now()));
}

/// Logs failed attempts to standard error.
pub(crate) struct AttemptLog {
    pub(crate) logger: &'static str,
}

impl Observer for AttemptLog {
    fn attempt_failed(&self, attempt: &FailedAttempt<'_>) {
        let peer = match attempt.peer {
            Some(peer) => format!(
                "Peer{{Addr: '{}', LocalAddr: '{}', AuthInfo: '{}'}}",
                peer.remote,
                peer.local,
                if peer.secure { "tls" } else { "insecure" }
            ),
            None => "Peer{Addr: <nil>, LocalAddr: <nil>, AuthInfo: <nil>}".to_owned(),
        };
        // In etcd's line, the scheme is followed by a memory address.
        let target = format!(
            "etcd-endpoints://{:p}/{}",
            attempt.target.as_ptr(),
            attempt.target
        );
        let mut entry = Entry::new(Level::Warn, "retrying of unary invoker failed")
            .with("target", target)
            .with("peer", peer)
            .with("method", attempt.method)
            .with("attempt", attempt.attempt)
            .with("error", attempt.status.to_string());
        entry.logger = self.logger;
        log(&entry);
    }
}
