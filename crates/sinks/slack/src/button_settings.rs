//! The settings of the buttons.

use std::sync::Arc;

use tidegate_base::Secret;
use tidegate_base::setting::{SettingError, SettingErrorKind};
use tidegate_http::HttpTransport;
use tidegate_sink::Listener;

use crate::listener::SocketMode;

#[derive(Debug, Clone, Default)]
pub(crate) struct ButtonSettings {
    pub(crate) app_token: Option<Secret>,
    pub(crate) allowed_users: Option<Vec<String>>,
}

impl ButtonSettings {
    /// Returns the receiver of clicks; `None` without `app_token`.
    pub(crate) fn listener(
        self,
        endpoint: &str,
        transport: impl FnOnce() -> Result<HttpTransport, SettingError>,
    ) -> Result<Option<Arc<dyn Listener>>, SettingError> {
        let Some(token) = self.app_token else { return Ok(None) };
        Ok(Some(Arc::new(SocketMode::new(token, self.allowed_users, endpoint, transport()?))))
    }

    pub(crate) fn check(&self, is_webhook: bool) -> Result<(), SettingError> {
        if self.app_token.is_some() && is_webhook {
            let message = "`app_token` cannot be combined with `webhook_url`, because a webhook cannot update its buttons; \
                           set `channel_id` and `token` instead of `webhook_url`";
            return Err(SettingError::new(SettingErrorKind::Conflict, "app_token", message));
        }
        let Some(users) = &self.allowed_users else { return Ok(()) };
        let error = |kind, message: &str| Err(SettingError::new(kind, "allowed_users", message));
        if self.app_token.is_none() {
            let message =
                "`allowed_users` has no effect without `app_token`, which enables the buttons; set both or neither";
            return error(SettingErrorKind::Conflict, message);
        }
        if users.is_empty() {
            let message = "`allowed_users` is empty, so nobody could use the buttons; remove it to allow everyone";
            return error(SettingErrorKind::Invalid, message);
        }
        let Some(user) = users.iter().find(|user| !is_user_id(user)) else { return Ok(()) };
        let message = format!(
            "`allowed_users` contains {user:?}; it must list member IDs, such as \"U0123456789\": open the profile in Slack \
             and choose \"Copy member ID\""
        );
        error(SettingErrorKind::Invalid, &message)
    }
}

fn is_user_id(text: &str) -> bool {
    text.starts_with(['U', 'W']) && crate::channel::is_id(text)
}
