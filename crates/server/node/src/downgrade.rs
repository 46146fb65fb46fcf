//! Downgrade requests, which lower the cluster version by one minor version.
//!
//! Members of the lower version can join afterwards. This member stays the version it is: it stops
//! using what the lower version does not know, so that it can be replaced by a member of it.

use crate::node::Node;
use tenet_member::Write;
use tenet_proto::ApiError;
use tenet_proto::etcdserverpb::{
    DowngradeRequest, DowngradeResponse, downgrade_request::DowngradeAction,
};
use tenet_proto::membershippb::DowngradeInfoSetRequest;
use tenet_state::Version;

impl Node {
    /// Validates, enables or cancels a downgrade.
    ///
    /// # Errors
    /// As etcd's Downgrade.
    pub(crate) async fn run_downgrade(
        &self,
        request: DowngradeRequest,
    ) -> Result<DowngradeResponse, ApiError> {
        match DowngradeAction::try_from(request.action) {
            Ok(DowngradeAction::Validate) => {
                self.check_target(&request.version).await?;
            }
            Ok(DowngradeAction::Enable) => {
                let target = self.check_target(&request.version).await?;
                self.set_downgrade(Some(target)).await?;
            }
            Ok(DowngradeAction::Cancel) => {
                self.read_barrier().await?;
                match self.views().load().cluster.downgrade.enabled {
                    true => self.set_downgrade(None).await?,
                    // As in etcd, the client gets success and only the log has the error.
                    false => tracing::warn!(
                        error = ApiError::NoInflightDowngrade.text(),
                        "failed to cancel downgrade"
                    ),
                }
            }
            Err(_) => return Err(ApiError::UnknownMethod),
        }
        let version = self.views().load().cluster.cluster_version;
        Ok(DowngradeResponse {
            header: Some(self.frontend.header()),
            version: version.map_or_else(String::new, |v| format!("{}.{}", v.major, v.minor)),
        })
    }

    /// Parses `text` and checks that the cluster can be downgraded to that version now.
    async fn check_target(&self, text: &str) -> Result<Version, ApiError> {
        let target =
            Version::of_cluster(text).or_else(|| Version::of_cluster(&format!("{text}.0")));
        let target = target.ok_or(ApiError::WrongDowngradeVersionFormat)?;
        self.read_barrier().await?;
        let view = self.views().load();
        let now = view.cluster.cluster_version;
        let now = now.ok_or(ApiError::ClusterVersionUnavailable)?;
        if (target.major, target.minor + 1) != (now.major, now.minor) {
            return Err(ApiError::InvalidDowngradeTargetVersion);
        }
        if view.cluster.downgrade.enabled {
            return Err(ApiError::DowngradeInProcess);
        }
        Ok(target)
    }

    async fn set_downgrade(&self, target: Option<Version>) -> Result<(), ApiError> {
        let info = DowngradeInfoSetRequest {
            enabled: target.is_some(),
            ver: target.map_or_else(String::new, |target| target.to_string()),
        };
        self.write_as_member(Write::Downgrade(info)).await.map(drop)
    }
}
