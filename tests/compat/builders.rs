//! The builders of sinks, as earlier versions used them.

#[test]
fn former_builders_return_the_dialect_or_the_sink() {
    use tidegate::base::Secret;
    use tidegate_sink_opsgenie::{Opsgenie, OpsgenieSink};
    use tidegate_sink_pagerduty::{PagerDuty, PagerDutySink};
    use tidegate_sink_slack::{Slack, SlackBuilder, SlackSink};
    use tidegate_sink_webhook::{Webhook, WebhookSink};

    let secret = || Secret::from_env("TIDEGATE_NOT_SET");
    let bot: SlackBuilder = Slack::bot("C1", secret());
    let _: Slack = SlackBuilder::build(bot.clone()).expect("a dialect");
    let _: SlackSink = bot.build_sink().expect("a sink");
    let _: Slack = Slack::webhook(secret()).with_endpoint("https://a.example").build().expect("a dialect");
    let _: Opsgenie = Opsgenie::builder(secret()).build().expect("a dialect");
    let _: OpsgenieSink = Opsgenie::builder(secret()).build_sink().expect("a sink");
    let _: PagerDuty = PagerDuty::builder(secret()).build().expect("a dialect");
    let _: PagerDutySink = PagerDuty::builder(secret()).build_sink().expect("a sink");
    let _: Webhook = Webhook::to("https://a.example", secret()).build().expect("a dialect");
    let _: WebhookSink = Webhook::to("https://a.example", secret()).build_sink().expect("a sink");
}
