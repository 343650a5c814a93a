//! The names of destinations. They are saved in the state folder, so they must never change.

use http::Uri;
use tidegate_sink::DeliveryId;

/// Returns the service and a fingerprint of the channel, such as `discord:1a2b3c4d`. The query is not part of it, because a
/// new signature does not change the destination.
pub fn name(service: &str, address: &str, channel: &str) -> String {
    let address: Uri = address.parse().unwrap_or_default();
    let location = format!("{} {} {channel}", address.host().unwrap_or_default(), address.path());
    format!("{}:{}", service.to_lowercase().replace(' ', "-"), fingerprint(service, &location))
}

/// Returns eight hexadecimal digits that identify `location` within `service`.
pub fn fingerprint(service: &str, location: &str) -> String {
    let (fingerprint, ..) = DeliveryId::new(service, location).as_uuid().as_fields();
    format!("{fingerprint:08x}")
}

#[cfg(test)]
mod tests {
    #[test]
    fn the_name_changes_with_path_and_channel_but_not_with_the_query() {
        let name = |address, channel| super::name("Google Chat", address, channel);
        let first = name("https://a.example/s3cret?sig=1", "");
        assert_eq!(first, "google-chat:478114e8");
        assert_eq!(first, name("https://a.example/s3cret?sig=2", ""));
        assert_ne!(first, name("https://a.example/other?sig=1", ""));
        assert_ne!(first, name("https://a.example/s3cret?sig=1", "ops"));
    }
}
