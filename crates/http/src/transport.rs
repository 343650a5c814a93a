use std::sync::Arc;

use async_trait::async_trait;
use bytes::Bytes;
use http::{Request, Response};

use crate::TransportError;

/// Sends one request and returns the response.
#[async_trait]
pub trait Transport: Send + Sync {
    /// Sends `request`, whose URL is absolute, and returns the complete response, whatever its status.
    /// An [optional body](crate::OptionalBody) may be incomplete.
    ///
    /// An implementation follows no redirects by default, never repeats a request that may have been applied, and has a
    /// timeout of its own. The caller may drop the future at any await; the service may then have received the request or not.
    ///
    /// # Errors
    /// If no complete response arrived. The [kind](TransportError::kind) shows whether the request may have been sent.
    async fn send(&self, request: Request<Bytes>) -> Result<Response<Bytes>, TransportError>;
}

#[async_trait]
impl<T: Transport + ?Sized> Transport for Box<T> {
    async fn send(&self, request: Request<Bytes>) -> Result<Response<Bytes>, TransportError> {
        (**self).send(request).await
    }
}

#[async_trait]
impl<T: Transport + ?Sized> Transport for Arc<T> {
    async fn send(&self, request: Request<Bytes>) -> Result<Response<Bytes>, TransportError> {
        (**self).send(request).await
    }
}
