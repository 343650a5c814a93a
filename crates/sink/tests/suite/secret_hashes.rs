//! The hashes of a profile's secrets. They are saved, and another value would look like a new key after an upgrade.

use tidegate_base::Secret;
use tidegate_sink::Profile;

#[test]
fn the_saved_hashes_never_change() {
    let [address, user, password] = ["https://a.example/s3cret", "anna", "s3cret"].map(Secret::literal);
    let profile = Profile::new("service").with_secret_address(&address).with_credentials([&user, &password]);
    assert_eq!((profile.address_hash(), profile.credential_hash()), (Some(2_689_317_064), Some(62_900)));
}
