//! The standard health service of gRPC.
//!
//! The only service is the whole server, with the empty name. It is always reported as serving.

use crate::{Backend, Call, Front, HealthService, Messages, Status};
use tenet_proto::Code;
use tenet_proto::health::health_check_response::ServingStatus;
use tenet_proto::health::{
    HealthCheckRequest, HealthCheckResponse, HealthListRequest, HealthListResponse,
};

fn status_of(service: &str) -> HealthCheckResponse {
    let status = match service {
        "" => ServingStatus::Serving,
        _ => ServingStatus::ServiceUnknown,
    };
    HealthCheckResponse {
        status: status.into(),
    }
}

impl<B: Backend> HealthService for Front<B> {
    async fn check(
        &self,
        _: &Call,
        request: HealthCheckRequest,
    ) -> Result<HealthCheckResponse, Status> {
        match request.service.as_str() {
            "" => Ok(status_of("")),
            _ => Err(Status::new(Code::NotFound, "unknown service")),
        }
    }

    async fn list(&self, _: &Call, _: HealthListRequest) -> Result<HealthListResponse, Status> {
        let statuses = [(String::new(), status_of(""))].into_iter().collect();
        Ok(HealthListResponse { statuses })
    }

    async fn watch(
        &self,
        _: &Call,
        request: HealthCheckRequest,
    ) -> Result<impl Messages<HealthCheckResponse> + 'static, Status> {
        Ok(Once(Some(status_of(&request.service))))
    }
}

/// A stream with a single response, since the status does not change while the server runs.
struct Once(Option<HealthCheckResponse>);

impl Messages<HealthCheckResponse> for Once {
    async fn next(&mut self) -> Option<Result<HealthCheckResponse, Status>> {
        match self.0.take() {
            Some(status) => Some(Ok(status)),
            None => std::future::pending().await,
        }
    }
}
