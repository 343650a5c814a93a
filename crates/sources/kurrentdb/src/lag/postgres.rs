//! A checkpoint in PostgreSQL.

use std::error::Error;
use std::sync::Arc;

use async_trait::async_trait;
use tidegate_base::{Revealed, Secret};
use tidegate_postgres::ValueReader;
use tokio::sync::OnceCell;

use super::checkpoint::{CheckpointStore, parse};
use super::failure::StoreFailure;

/// It is empty while the secret with the URL is unreadable.
type Reader = Arc<OnceCell<ValueReader>>;

/// One reader for each URL.
#[derive(Default)]
pub(super) struct Databases(Vec<(Revealed, Reader)>);

pub(super) struct QueryStore {
    url: Secret,
    query: String,
    reader: Reader,
}

impl Databases {
    pub(super) fn store(&mut self, url: Secret, query: String) -> Result<QueryStore, String> {
        let Ok(text) = url.reveal() else { return Ok(QueryStore { url, query, reader: Reader::default() }) };
        if let Some((_, reader)) = self.0.iter().find(|(known, _)| **known == *text) {
            return Ok(QueryStore { url, query, reader: Arc::clone(reader) });
        }
        let reader =
            ValueReader::new(url.clone()).map_err(|error| format!("`checkpoint.postgres`: {}", error.context()))?;
        let reader = Arc::new(OnceCell::from(reader));
        self.0.push((text, Arc::clone(&reader)));
        Ok(QueryStore { url, query, reader })
    }
}

#[async_trait]
impl CheckpointStore for QueryStore {
    async fn position(&self) -> Result<Option<u64>, Box<dyn Error + Send + Sync>> {
        let read = async {
            let reader = self.reader.get_or_try_init(async || ValueReader::new(self.url.clone())).await?;
            reader.read_rows(&self.query).await
        };
        let mut rows = read.await.map_err(|error| {
            let reason = error.context().to_owned();
            if ValueReader::is_rejection(&error) {
                StoreFailure::Rejected(reason)
            } else {
                StoreFailure::Unavailable(reason)
            }
        })?;
        let text = rows.pop().ok_or_else(|| StoreFailure::Absent("the query returns no row".to_owned()))?;
        Ok(text.map_or(Ok(None), |text| parse(&text)).map_err(StoreFailure::rejected)?)
    }
}
