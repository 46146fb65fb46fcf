//! The HTTP paths of a proxy: the metrics of a member, and its own metrics and health.

use crate::response::{TEXT, response};
use bytes::Bytes;
use http::{Request, Response, StatusCode};
use http_body_util::Full;
use tenet_api::metrics::Page;
use tenet_api::{Backend as _, Caller, Front};
use tenet_client::Client;
use tenet_proxy::Proxy;
use tenet_transport::{PageBody, PageResponse, Pages, collect_process, health_response};

const METRICS: &str = "text/plain; version=0.0.4";

/// The pages of a proxy.
pub(super) struct ProxyPages {
    front: Front<Proxy>,
    /// Has the endpoint whose metrics are shown. Those of different members must not be mixed.
    member: Client,
}

impl ProxyPages {
    pub(super) fn new(front: Front<Proxy>, member: Client) -> ProxyPages {
        ProxyPages { front, member }
    }

    async fn respond(&self, path: &str) -> Response<Full<Bytes>> {
        match path {
            "/metrics" => match self.member.page(path).await {
                Ok(page) => response(StatusCode::OK, METRICS, page),
                Err(error) => {
                    tracing::warn!(error, "failed to get the metrics of a member");
                    let text = "Internal server error\n";
                    response(StatusCode::INTERNAL_SERVER_ERROR, TEXT, text)
                }
            },
            "/proxy/metrics" => response(StatusCode::OK, METRICS, self.own_metrics()),
            "/health" => health_response(self.front.backend().read_failure().await),
            "/proxy/health" => health_response(self.front.backend().watch_failure().await),
            // Only members have versions.
            _ => response(StatusCode::NOT_FOUND, TEXT, "404 page not found\n"),
        }
    }

    fn own_metrics(&self) -> String {
        let mut page = Page::new();
        self.front.backend().collect(&mut page);
        self.front.metrics().collect(&mut page);
        collect_process(&mut page);
        page.print()
    }
}

impl Pages for ProxyPages {
    fn has(&self, path: &str) -> bool {
        let pages = [
            "/metrics",
            "/proxy/metrics",
            "/health",
            "/proxy/health",
            "/version",
        ];
        pages.contains(&path)
    }

    fn answer<'a>(&'a self, request: Request<PageBody>, _: &'a Caller) -> PageResponse<'a> {
        Box::pin(async move { self.respond(request.uri().path()).await })
    }
}
