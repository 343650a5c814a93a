//! The settings of the buttons.

use std::sync::Arc;

use tidegate_base::setting::{SettingError, SettingErrorKind};
use tidegate_sink::Listener;

use crate::SlackConfig;
use crate::listener::SocketMode;

impl SlackConfig {
    /// Returns the receiver of clicks; `None` without `app_token`.
    pub(crate) fn listener(&self) -> Result<Option<Arc<dyn Listener>>, SettingError> {
        let Some(token) = self.app_token.clone() else { return Ok(None) };
        Ok(Some(Arc::new(SocketMode::new(token, self.allowed_users.clone(), self.endpoint(), self.transport()?))))
    }

    pub(crate) fn check_buttons(&self) -> Result<(), SettingError> {
        if self.app_token.is_some() && self.webhook_url.is_some() {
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
