//! Converts `webhook_configs`.

use super::{Builder, Secret};
use crate::error::Result;
use crate::field::Field;

pub(super) fn convert(builder: &mut Builder<'_>) -> Result<()> {
    match Secret::read(&builder.config, "url")? {
        None => builder.set_secret("url", None),
        Some(url) => {
            if let Some(url) = builder.contents("url", url) {
                builder.set_secret("url", Some(Secret::Text(&url)));
            }
        }
    }
    builder.sink.keys.string("format", "alertmanager");
    builder.sink.keys.string("receiver", builder.receiver);
    if let Some(limit) = builder.config.read("max_alerts", Field::number::<u32>)?.filter(|limit| *limit > 0) {
        builder.sink.keys.raw("max_alerts", &limit.to_string());
    }
    builder.http_config()?.map_or(Ok(()), |http| builder.set_http(&http))
}
