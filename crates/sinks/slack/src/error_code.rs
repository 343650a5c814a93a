//! Slack's error codes. The classification depends on the code alone, never on Slack's wording.

use bytes::Bytes;
use http::Response;
use tidegate_sink::SinkErrorKind::{self, Misconfigured, Throttled, Unauthorized, Unavailable, Unreachable};

use crate::response::Method;

/// The meaning of an error code.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Class {
    /// The request failed and may succeed later.
    Failed(SinkErrorKind),
    /// The same; in addition, Slack refuses every request with this token.
    TokenRefused(SinkErrorKind),
    /// The message can no longer be edited.
    NotEditable,
    /// Slack does not accept the layout of the message.
    InvalidLayout,
    /// Slack will never accept the message.
    Rejected,
}

const NEW_TOKEN: &str = "install the app again, and copy its new bot token into `token`";
const NEW_APP_TOKEN: &str = "`app_token` must be an app-level token with the scope connections:write, which begins with \
                             xapp-; create one under Basic Information in the settings of the app";
const NEW_WEBHOOK: &str = "create a new webhook for the channel and set `webhook_url`";
const RESTRICTED: &str = "the workspace or the channel does not allow the app to post: change its posting permissions, or set another `channel_id`";

const APP_TOKEN_ERRORS: [&str; 9] = [
    "not_authed",
    "invalid_auth",
    "token_revoked",
    "token_expired",
    "account_inactive",
    "missing_scope",
    "not_allowed_token_type",
    "user_removed_from_team",
    "team_disabled",
];

/// Returns the class of `code` as an error of `method`, and advice for the operator, which may be empty. An unknown code is a
/// problem of the message, not of the sink.
pub(crate) fn classify(method: Method, code: &str) -> (Class, &'static str) {
    if method == Method::Connect && APP_TOKEN_ERRORS.contains(&code) {
        return (Class::TokenRefused(Unauthorized), NEW_APP_TOKEN);
    }
    classify_for_bot(method, code)
}

fn classify_for_bot(method: Method, code: &str) -> (Class, &'static str) {
    match code {
        "not_authed" => {
            (Class::TokenRefused(Unauthorized), "Slack received no token: check `token`, and the proxy if there is one")
        }
        "invalid_auth" => (
            Class::TokenRefused(Unauthorized),
            "copy the app's bot token into `token` again; if it is correct, allow this machine's IP address in the \
             settings of the app",
        ),
        "token_revoked" | "account_inactive" => (Class::TokenRefused(Unauthorized), NEW_TOKEN),
        "token_expired" => (
            Class::TokenRefused(Unauthorized),
            "switch off token rotation for the app, install it again, and copy its new bot token into `token`",
        ),
        "org_login_required" => (
            Class::TokenRefused(Unauthorized),
            "Slack is moving the workspace to an Enterprise organisation; tidegate continues when this is done",
        ),
        "two_factor_setup_required" => {
            (Class::TokenRefused(Unauthorized), "the owner of the token must set up two-factor authentication")
        }
        "ekm_access_denied" => {
            (Class::TokenRefused(Unauthorized), "the administrators of the workspace have suspended posting")
        }
        "accesslimited" => (
            Class::Failed(Unauthorized),
            "ask the administrators of the workspace to allow requests from this machine's network",
        ),
        "access_denied" | "app_access_restricted" => {
            (Class::Failed(Unauthorized), "ask the administrators of the workspace to allow the app")
        }
        "enterprise_is_restricted" => (
            Class::TokenRefused(Unauthorized),
            "the token belongs to an Enterprise organisation: install the app in a workspace, and copy its bot token into \
             `token`",
        ),
        "team_access_not_granted" => {
            (Class::Failed(Unauthorized), "install the app in the workspace of the channel as well")
        }
        "missing_scope" => (Class::Failed(Unauthorized), "add it to the app and install the app again"),
        "not_allowed_token_type" => {
            (Class::Failed(Unauthorized), "`token` must be the app's bot token, which begins with xoxb-")
        }
        "metadata_must_be_sent_from_app" | "is_bot" => (
            Class::Failed(Unauthorized),
            "the token belongs to a user or a legacy bot: create an app, and copy its bot token into `token`",
        ),
        "messages_tab_disabled" => (
            Class::Failed(Misconfigured),
            "`channel_id` is the app's own conversation: switch on its Messages tab under App Home, or set another \
             `channel_id`",
        ),
        "channel_not_found" => {
            (Class::Failed(Misconfigured), "check `channel_id`; if the channel is private, invite the app to it")
        }
        "team_not_found" => (
            Class::TokenRefused(Misconfigured),
            "check `channel_id`, and that the app is installed in the workspace of the channel",
        ),
        "no_permission" | "channel_is_limited_access" => {
            (Class::Failed(Misconfigured), "invite the app to the channel")
        }
        "not_in_channel" => {
            (Class::Failed(Misconfigured), "invite the app to the channel, or give it the scope chat:write.public")
        }
        "is_archived" => {
            (Class::Failed(Misconfigured), "the channel is archived: restore it, or set another `channel_id`")
        }
        "restricted_action" | "restricted_action_read_only_channel" | "restricted_action_thread_only_channel" => {
            (Class::Failed(Misconfigured), RESTRICTED)
        }
        "deprecated_endpoint" | "method_deprecated" | "unknown_method" => {
            (Class::Failed(Misconfigured), "check `endpoint`; if it is correct, update tidegate")
        }
        "ratelimited" | "rate_limited" | "message_limit_exceeded" => (Class::Failed(Throttled), ""),
        // The body was cut in transit, or the workspace is being moved. Slack documents that it applied nothing.
        "request_timeout" | "team_added_to_org" => (Class::Failed(Unreachable), ""),
        "service_unavailable"
        | "fatal_error"
        | "internal_error"
        | "update_failed"
        | "external_channel_migrating"
        | "streaming_state_conflict" => (Class::Failed(Unavailable), ""),
        "message_not_found" | "cant_update_message" | "edit_window_closed" | "is_inactive"
            if method == Method::Update =>
        {
            (Class::NotEditable, "")
        }
        "msg_too_long"
        | "invalid_blocks"
        | "invalid_blocks_format"
        | "msg_blocks_too_long"
        | "invalid_attachments"
        | "too_many_attachments"
        | "attachment_payload_limit_exceeded"
        | "block_mismatch"
        | "invalid_arguments" => (Class::InvalidLayout, ""),
        _ => (Class::Rejected, ""),
    }
}

/// Returns advice for the operator if `response` shows that an incoming webhook cannot be used.
pub(crate) fn webhook_advice(response: &Response<Bytes>) -> Option<&'static str> {
    let status = response.status();
    if !status.is_client_error() {
        return None;
    }
    match response.body().trim_ascii() {
        b"action_prohibited" => Some("ask the administrators of the workspace to allow the webhook"),
        b"posting_to_general_channel_denied" => {
            Some("its creator may not post to this channel: allow it, or create a webhook for another channel")
        }
        b"channel_is_archived" => Some("restore the channel, or create a webhook for another one"),
        b"no_team" | b"team_disabled" => Some("the workspace was deleted: create a webhook in another one"),
        // Slack returns this code with 400.
        b"user_not_found" => Some(NEW_WEBHOOK),
        _ => matches!(status.as_u16(), 403 | 404 | 410).then_some(NEW_WEBHOOK),
    }
}
