//! The times of an unstable issue, and the sentences that name them.

use chrono::TimeDelta;

/// An issue that opens again within this time is unstable.
pub(crate) const RETURNS_WITHIN: TimeDelta = TimeDelta::hours(1);
/// How long the problem must be gone before an unstable issue closes.
pub(crate) const GONE_FOR: TimeDelta = TimeDelta::minutes(15);

/// The end of the cause of an unstable issue. This text and the next also identify the stability in the records of old versions.
pub const UNSTABLE: &str = " The issue opened again within an hour, so it closes after 15 minutes without the problem.";
/// The end of the cause while the problem is gone.
pub(crate) const GONE: &str = " The issue closes in 15 minutes unless the problem returns.";
/// The end of the cause of the close.
pub(crate) const NOT_RECURRED: &str = " The problem has not recurred for 15 minutes.";
