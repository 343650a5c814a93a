//! The token with which a node reports for one cluster. The central agent derives it again from its own, so it stores none.

use axum::http::HeaderMap;

use super::{is_equal, session, token_of};

/// Returns the token for the nodes of `cluster`: its URL-encoded name, a dot and a signature. `token` is that of all nodes.
#[doc(hidden)]
pub fn node_token(token: &str, cluster: &str) -> String {
    let name: String = form_urlencoded::byte_serialize(cluster.as_bytes()).collect();
    format!("{name}.{}", session::digest(token, &format!("tidegate cluster {cluster}")))
}

/// Returns the cluster that `token` names, without checking its signature; `None` for the token of all nodes.
#[doc(hidden)]
pub fn cluster_in_token(token: &str) -> Option<String> {
    let is_signature = |text: &str| text.len() == 64 && text.bytes().all(|byte| byte.is_ascii_hexdigit());
    let (name, _) = token.rsplit_once('.').filter(|(_, signature)| is_signature(signature))?;
    Some(form_urlencoded::parse(name.as_bytes()).next()?.0.into_owned())
}

/// Returns the cluster for which a request has a valid token.
pub(crate) fn cluster_of(headers: &HeaderMap, token: &str) -> Option<String> {
    let found = token_of(headers)?;
    cluster_in_token(&found).filter(|cluster| is_equal(found.as_bytes(), node_token(token, cluster).as_bytes()))
}

#[cfg(test)]
mod tests {
    use axum::http::header::AUTHORIZATION;

    use super::*;

    fn cluster(token: &str) -> Option<String> {
        let value = format!("Bearer {token}").parse().expect("a header");
        cluster_of(&HeaderMap::from_iter([(AUTHORIZATION, value)]), "s3cret")
    }

    #[test]
    fn token_names_only_its_own_cluster() {
        for name in ["orders", "eu.orders", "a b=c&ä"] {
            assert_eq!(cluster(&node_token("s3cret", name)).as_deref(), Some(name));
        }
        let staging = node_token("s3cret", "staging");
        for token in
            [staging.replace("staging", "orders"), node_token("other", "orders"), node_token(&staging, "orders")]
        {
            assert_eq!(cluster(&token), None, "{token}");
        }
    }

    #[test]
    fn installed_tokens_stay_valid() {
        assert_eq!(
            node_token("s3cret", "orders"),
            "orders.47bfaeee0d8cf9ab02a666f6e16e15c29cd67b8358600ffa133ddc1c3324cdfb"
        );
    }
}
