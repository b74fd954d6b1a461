//! `connect`, with the addresses, the login and the TLS settings of a client.

use std::collections::HashMap;
use std::sync::Arc;
use std::time::Duration;

use futures_util::future::{BoxFuture, FutureExt, ready};
use tokio_rustls::rustls::pki_types::CertificateDer;
use tokio_rustls::rustls::pki_types::pem::PemObject;
use tokio_rustls::rustls::{ClientConfig, RootCertStore, crypto};

use crate::database::bounded;
use crate::error::Flaw;
use crate::proof::{Trust, Verifier};
use crate::transport::{Address, Caller, Dial, Login};
use crate::wire::unescaped;
use crate::{Database, Error, Head, Result};

/// Connects to a cluster, given some of its nodes as `host`, `host:port` or `[IPv6]:port`. It discovers the others.
pub fn connect(nodes: impl IntoIterator<Item = impl AsRef<str>>) -> Connect {
    let (mut flaw, mut seeds) = (Flaw::default(), Vec::new());
    let given: Option<Vec<_>> = nodes.into_iter().map(|node| Address::parse(node.as_ref().trim())).collect();
    // No error quotes an address, because in a malformed URL any part may be the password.
    let refusal = || Error::invalid("nodes are one or more addresses: host, host:port or [IPv6]:port");
    for address in flaw.note(given.filter(|given| !given.is_empty()).ok_or_else(refusal)) {
        seeds.extend((!seeds.contains(&address)).then_some(address));
    }
    let dial = Dial { seeds, login: Login::Anonymous, tls: None, timeout: Duration::from_secs(5) };
    let (trust, heads, timeout) = (None, HashMap::new(), Duration::from_secs(10));
    Connect { dial, has_system_roots: false, is_exactly_once: true, timeout, trust, heads, flaw }
}

/// Connects to `envelopedb[s]://[user:password@]host[:port][,…]`. With the user `token`, the password is a token.
pub fn connect_url(url: &str) -> Connect {
    parse_url(url.trim()).unwrap_or_else(|| {
        let refusal = Error::invalid("a URL is envelopedb[s]://[user:password@]host[:port][,…], percent-encoded");
        let mut flaw = Flaw::default();
        flaw.note::<()>(Err(refusal));
        Connect { flaw, ..connect([""]) }
    })
}

fn parse_url(url: &str) -> Option<Connect> {
    let (scheme, rest) = url.split_once("://")?;
    let has_system_roots = scheme.eq_ignore_ascii_case("envelopedbs");
    let rest = rest.strip_suffix('/').unwrap_or(rest);
    if !(has_system_roots || scheme.eq_ignore_ascii_case("envelopedb")) || rest.contains(['/', '?', '#']) {
        return None;
    }
    let (login, hosts) = rest.rsplit_once('@').map_or((None, rest), |(login, hosts)| (Some(login), hosts));
    let builder = Connect { has_system_roots, ..connect(hosts.split(',')) };
    let Some(login) = login else { return Some(builder) };
    let (user, password) = login.split_once(':')?;
    Some(match (unescaped(user)?.as_str(), unescaped(password)?) {
        ("token", token) => builder.token(token),
        ("", password) => builder.password("default", password),
        (user, password) => builder.password(user, password),
    })
}

/// The settings of a client, from [`connect`]. Await it to get the [`Database`].
#[must_use = "the client connects only when this is awaited"]
pub struct Connect {
    dial: Dial,
    has_system_roots: bool,
    is_exactly_once: bool,
    timeout: Duration,
    trust: Option<Trust>,
    heads: HashMap<String, Head>,
    flaw: Flaw,
}

impl Connect {
    /// Logs in with a password.
    pub fn password(mut self, user: impl Into<String>, password: impl Into<String>) -> Self {
        self.dial.login = Login::Password(user.into(), password.into());
        self
    }

    /// Logs in with a token.
    pub fn token(self, token: impl Into<String>) -> Self {
        let token = token.into();
        self.token_with(move || ready(Ok(token.clone())))
    }

    /// Calls the function for a fresh token before each new connection.
    pub fn token_with<F>(mut self, token: impl Fn() -> F + Send + Sync + 'static) -> Self
    where
        F: Future<Output = Result<String>> + Send + 'static,
    {
        self.dial.login = Login::Token(Box::new(move || token().boxed()));
        self
    }

    /// Turns on TLS, and trusts the certificate authorities of the operating system.
    pub fn tls(self) -> Self {
        Self { has_system_roots: true, ..self }
    }

    /// Turns on TLS, and trusts only the certificate authorities in this PEM text.
    pub fn tls_ca(mut self, pem: impl AsRef<[u8]>) -> Self {
        let roots = CertificateDer::pem_slice_iter(pem.as_ref()).collect::<Result<_, _>>().unwrap_or_default();
        self.dial.tls = self.flaw.note(config_of(roots, "the PEM text").map(|config| Some(config.into())));
        self
    }

    /// Turns on TLS with any settings, such as a client certificate.
    pub fn tls_config(mut self, config: Arc<ClientConfig>) -> Self {
        self.dial.tls = Some(config.into());
        self
    }

    /// Limits each call with all its retries. The default is 10 seconds.
    pub fn timeout(self, timeout: Duration) -> Self {
        Self { timeout, ..self }
    }

    /// Limits each attempt to connect and log in. The default is 5 seconds.
    pub fn connect_timeout(mut self, timeout: Duration) -> Self {
        self.dial.timeout = bounded(timeout);
        self
    }

    /// With `false`, writes outside transactions use no session, which saves the node work. A write whose connection is
    /// lost then has an unknown outcome, and is not sent again. The default is `true`.
    pub fn exactly_once(self, is_exactly_once: bool) -> Self {
        Self { is_exactly_once, ..self }
    }

    /// Takes the output of `envelopedb trust`, against which verified reads are checked.
    pub fn trust(mut self, trust_file: impl AsRef<[u8]>) -> Self {
        let refusal = |cause: Error| format!("trust must be the output of `envelopedb trust`, but {}", cause.message());
        self.trust =
            self.flaw.note(Trust::parse(trust_file.as_ref()).map(Some).map_err(refusal).map_err(Error::invalid));
        self
    }

    /// Takes the [`Database::heads`] of an earlier client, so that verified reads also notice a rollback since then.
    pub fn heads(self, heads: HashMap<String, Head>) -> Self {
        Self { heads, ..self }
    }
}

fn config_of(certificates: Vec<CertificateDer<'_>>, source: &str) -> Result<Arc<ClientConfig>> {
    let mut roots = RootCertStore::empty();
    if roots.add_parsable_certificates(certificates).0 == 0 {
        return Err(Error::invalid(format!("{source} has no certificate of an authority")));
    }
    // The provider lacks post-quantum key exchange. A program that needs it passes its own to `tls_config`.
    #[allow(deprecated)]
    let builder = ClientConfig::builder_with_provider(Arc::new(crypto::ring::default_provider()));
    let builder = builder.with_safe_default_protocol_versions().map_err(|cause| Error::invalid(cause.to_string()))?;
    Ok(Arc::new(builder.with_root_certificates(roots).with_no_client_auth()))
}

impl IntoFuture for Connect {
    type Output = Result<Database>;
    type IntoFuture = BoxFuture<'static, Self::Output>;

    fn into_future(mut self) -> Self::IntoFuture {
        Box::pin(async move {
            self.flaw.check()?;
            if self.has_system_roots && self.dial.tls.is_none() {
                let roots = tokio::task::spawn_blocking(|| rustls_native_certs::load_native_certs().certs).await;
                self.dial.tls = Some(config_of(roots.unwrap_or_default(), "the operating system")?.into());
            }
            let caller = Caller::new(self.dial, self.is_exactly_once);
            caller.nodes.wait(true).await?;
            Ok(Database::new(caller, Verifier::new(self.trust, self.heads), self.timeout))
        })
    }
}
