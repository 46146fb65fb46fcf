//! Authentication with a real server: tokens that end while calls, watches and renewals go on.

use tenet_client::proto::{
    AuthRoleAddRequest, AuthRoleGrantPermissionRequest, AuthUserAddRequest,
    AuthUserGrantRoleRequest, LeaseGrantRequest, RangeRequest,
};
use tenet_client::{Client, Config, Credentials, Error, KeyRange, WatchOptions};
use tenet_proto::ApiError;
use tenet_proto::authpb::{Permission, permission};

use super::server::Server;
use super::{put, revisions};
use crate::scripted::soon;

const PASSWORD: &str = "pw";

fn user(client: &Client, name: &str) -> Client {
    let mut config = Config::new(client.endpoints().to_vec());
    config.credentials = Some(Credentials::Password {
        user: name.to_owned(),
        password: PASSWORD.to_owned(),
    });
    Client::new(config).unwrap()
}

async fn add_user(client: &Client, name: &str) {
    let (name, password) = (name.to_owned(), PASSWORD.to_owned());
    let request = AuthUserAddRequest {
        name: name.clone(),
        password,
        ..AuthUserAddRequest::default()
    };
    client.user_add(request).await.unwrap();
    let role = name.clone();
    let request = AuthRoleAddRequest { name: role.clone() };
    client.role_add(request).await.unwrap();
    let request = AuthUserGrantRoleRequest { user: name, role };
    client.user_grant_role(request).await.unwrap();
}

/// Makes all tokens invalid. A change of the password would also end the user's watches.
async fn end_tokens(root: &Client) {
    root.auth_disable().await.unwrap();
    root.auth_enable().await.unwrap();
}

#[tokio::test]
#[ignore = "needs a server in ETCD"]
async fn calls_and_streams_go_on_when_tokens_end() {
    let server = Server::start().await;
    let anyone = server.client();
    add_user(&anyone, "root").await;
    add_user(&anyone, "u").await;
    let grant = AuthRoleGrantPermissionRequest {
        name: "u".to_owned(),
        perm: Some(Permission {
            perm_type: permission::Type::Readwrite.into(),
            key: "k".into(),
            range_end: "l".into(),
        }),
    };
    anyone.role_grant_permission(grant).await.unwrap();
    anyone.auth_enable().await.unwrap();
    let read = || RangeRequest::from(KeyRange::prefix("k"));
    let refused = anyone.range(read()).await;
    assert_eq!(refused, Err(Error::Api(ApiError::UserEmpty)));

    let (root, client) = (user(&anyone, "root"), user(&anyone, "u"));
    let options = || WatchOptions::new(KeyRange::prefix("k"));
    let mut watch = client.watch(options()).await.unwrap();
    let lease = LeaseGrantRequest { ttl: 60, id: 0 };
    let mut keep_alive = client.keep_alive(client.lease_grant(lease).await.unwrap().id);
    assert!(soon(keep_alive.next()).await.is_some());
    for _ in 0..2 {
        end_tokens(&root).await;
        let revision = put(&client, "k", "v").await;
        assert_eq!(revisions(&mut watch).await, [revision]);
        end_tokens(&root).await;
        let whole = client.range_stream(read()).await.unwrap().collect().await;
        assert_eq!(whole.unwrap().count, 1);
        end_tokens(&root).await;
        // The stream of the first watch is open, with a token that has ended.
        soon(client.watch(options())).await.unwrap();
    }
    assert!(keep_alive.is_alive());
    end_tokens(&root).await;
    assert!(
        root.snapshot()
            .await
            .unwrap()
            .next()
            .await
            .unwrap()
            .is_some()
    );
    let denied = client.range(RangeRequest::from(KeyRange::all())).await;
    assert_eq!(denied, Err(Error::Api(ApiError::PermissionDenied)));
}
