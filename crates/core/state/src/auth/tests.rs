//! Compares with what `interop/go/cmd/rights` recorded from etcd's auth store.

use super::key_ranges::KeyRanges;
use super::{Auth, go_sort};
use crate::tests::gunzip;
use bytes::Bytes;
use serde::Deserialize;
use tenet_proto::authpb::Permission;
use tenet_proto::etcdserverpb::{
    AuthRoleAddRequest, AuthRoleGrantPermissionRequest, AuthRoleRevokePermissionRequest,
};

#[derive(Deserialize)]
struct Recording {
    keys: Vec<String>,
    covers: Vec<Cover>,
    grants: Vec<Grants>,
    sorts: Vec<Sorted>,
}

/// Permissions by the indexes of key and range end, and a 1 or 0 for each request.
#[derive(Deserialize)]
struct Cover {
    permissions: Vec<(usize, usize)>,
    covered: String,
}

/// Grants and revokes, and the permissions that the role has afterwards.
#[derive(Deserialize)]
struct Grants {
    steps: Vec<Step>,
    held: Vec<Step>,
}

/// The type of a permission, its key and its range end. The type is -1 if it is revoked.
type Step = (i32, u8, u8);

/// Keys, and the order of their indexes after sorting.
#[derive(Deserialize)]
struct Sorted {
    keys: Vec<u32>,
    order: Vec<usize>,
}

fn recording() -> Recording {
    let json = gunzip(include_bytes!("../../testdata/rights.json.gz"));
    serde_json::from_slice(&json).unwrap()
}

#[test]
fn requests_are_covered_as_in_etcd() {
    let recording = recording();
    let keys = &recording.keys;
    let requests = || {
        keys.iter()
            .flat_map(|key| keys.iter().map(move |end| (key, end)))
    };
    assert_eq!(recording.covers.len(), 3000);
    for Cover {
        permissions,
        covered,
    } in &recording.covers
    {
        let mut ranges = KeyRanges::default();
        for (key, end) in permissions {
            ranges.insert(keys[*key].as_bytes(), keys[*end].as_bytes());
        }
        assert_eq!(covered.len(), requests().count());
        for ((key, end), covered) in requests().zip(covered.bytes()) {
            let actual = ranges.cover(key.as_bytes(), end.as_bytes());
            assert_eq!(
                actual,
                covered == b'1',
                "{key:?} {end:?} by {permissions:?}"
            );
        }
    }
}

#[test]
fn permissions_of_a_role_are_in_the_order_of_etcd() {
    let role = "role".to_owned();
    for Grants { steps, held } in recording().grants {
        let mut auth = Auth::new();
        let name = role.clone();
        auth.role_add(&AuthRoleAddRequest { name }).unwrap();
        for step in &steps {
            apply(&mut auth, &role, *step);
        }
        let permissions = auth.role(&role).unwrap().iter();
        let actual: Vec<Step> = permissions
            .map(|held| (held.perm_type, held.key[0], held.range_end[0]))
            .collect();
        assert_eq!(actual, held, "after {steps:?}");
    }
}

fn apply(auth: &mut Auth, role: &str, (perm_type, key, range_end): Step) {
    let [key, range_end] = [key, range_end].map(|byte| Bytes::copy_from_slice(&[byte]));
    let done = if perm_type < 0 {
        auth.role_revoke(&AuthRoleRevokePermissionRequest {
            role: role.to_owned(),
            key,
            range_end,
        })
    } else {
        auth.role_grant(&AuthRoleGrantPermissionRequest {
            name: role.to_owned(),
            perm: Some(Permission {
                perm_type,
                key,
                range_end,
            }),
        })
    };
    done.unwrap();
}

#[test]
fn equal_items_are_in_the_order_of_go() {
    for Sorted { keys, order } in recording().sorts {
        let mut actual: Vec<usize> = (0..keys.len()).collect();
        go_sort::sort(&mut actual, |a, b| keys[*a] < keys[*b]);
        assert_eq!(actual, order, "{keys:?}");
    }
}

#[test]
fn a_hash_is_decoded_as_in_go() {
    for (text, hash) in [("", ""), ("Zh==", "f"), ("Zm9v\r\nYmFy\n", "foobar")] {
        assert_eq!(super::password(None, text), Ok(hash.into()), "{text:?}");
    }
    for bad in [
        "Z", "Zg", "Zg=", "Z===", "====", "Zm9v=", "Z=g=", "Zm 9", "Zm-_",
    ] {
        assert!(super::password(None, bad).is_err(), "{bad:?}");
    }
}
