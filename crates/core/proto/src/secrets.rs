//! Formats messages with passwords or tokens without them, so that they never reach a log.

use crate::authpb::User;
use crate::etcdserverpb::{
    AuthUserAddRequest, AuthUserChangePasswordRequest, AuthenticateRequest, AuthenticateResponse,
    InternalAuthenticateRequest,
};
use std::fmt;

/// Formats the given fields, and says that there are others.
macro_rules! only {
    ($($message:ident: $($field:ident),+;)*) => {$(
        impl fmt::Debug for $message {
            fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
                f.debug_struct(stringify!($message))
                    $(.field(stringify!($field), &self.$field))+
                    .finish_non_exhaustive()
            }
        }
    )*};
}

only! {
    AuthenticateRequest: name;
    AuthenticateResponse: header;
    AuthUserAddRequest: name, options;
    AuthUserChangePasswordRequest: name;
    InternalAuthenticateRequest: name;
    User: name, roles, options;
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn secrets_are_left_out() {
        let request = AuthUserAddRequest {
            name: "ann".to_owned(),
            password: "secret".to_owned(),
            hashed_password: "secret".to_owned(),
            ..AuthUserAddRequest::default()
        };
        let text = format!("{request:?}");
        assert!(text.contains("ann") && !text.contains("secret"), "{text}");
    }
}
