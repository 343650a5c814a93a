//! The client of the current request. It is local to the task, so that handlers do not have to pass it on.

use super::Role;

tokio::task_local! {
    static VISITOR: Visitor;
}

/// A client of the status page or the JSON API that has access.
#[derive(Debug, Clone)]
pub(crate) struct Visitor {
    pub(crate) role: Role,
    /// The name from a personal token or from the proxy.
    pub(crate) name: Option<String>,
    /// Whether a token or its session has given the access.
    pub(crate) has_token: bool,
}

impl Visitor {
    /// Runs a handler for this visitor.
    pub(crate) async fn run<T>(self, handler: impl Future<Output = T>) -> T {
        VISITOR.scope(self, handler).await
    }
}

/// Returns whether the visitor has the read-only token, or there is no visitor.
pub(crate) fn is_read_only() -> bool {
    VISITOR.try_with(|visitor| visitor.role == Role::Reader).unwrap_or(true)
}

/// Returns whether the request has a visitor. Public pages, such as the guide, have none.
pub(crate) fn exists() -> bool {
    VISITOR.try_with(|_| ()).is_ok()
}

/// Returns whether the visitor has used a token, and so can log out.
pub(crate) fn has_token() -> bool {
    VISITOR.try_with(|visitor| visitor.has_token).unwrap_or(false)
}

/// Returns the authenticated name of the visitor.
pub(crate) fn name() -> Option<String> {
    VISITOR.try_with(|visitor| visitor.name.clone()).ok().flatten()
}

/// Returns the author of a change: the authenticated name, or else the one that the request has `given`.
pub(crate) fn author(given: &str) -> String {
    name().unwrap_or_else(|| given.trim().to_owned())
}

#[cfg(test)]
mod tests {
    #[test]
    fn a_request_without_a_visitor_is_read_only() {
        assert!(super::is_read_only());
    }
}
