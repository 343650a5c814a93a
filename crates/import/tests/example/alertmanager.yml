# All secrets are made up.
global:
  resolve_timeout: 1h30m
  slack_api_url: https://hooks.slack.example/services/made-up
  opsgenie_api_key: 01234567-89ab-cdef-0123-456789abcdef
  opsgenie_api_url: https://api.eu.opsgenie.com/
  smtp_smarthost: mail.example.com:587
  smtp_from: alerts@example.com
  smtp_auth_username: alerts
  smtp_auth_password: made-up

route:
  receiver: ops
  group_by: [alertname, cluster]
  repeat_interval: 4h
  routes:
    - matchers: [alertname = Watchdog]
      receiver: watchdog
    - match: { env: dev }
      receiver: "null"
    - matchers: ['severity="critical"']
      receiver: on call
      group_by: ["..."]
      group_wait: 0s
      continue: true
    - match_re: { team: db|storage }
      receiver: database
      mute_time_intervals: [upgrades]
      routes:
        - matchers: ['{severity="info", job!~"backup-\d+"}']
          group_by: [job]
          group_interval: 1h
          active_time_intervals: [office]
    - match: { team: billing }
      receiver: billing
    - match: { team: billing, severity: warning }
      receiver: archive

receivers:
  - name: "null"
  - name: ops
    slack_configs:
      - &slack
        title: "{{ .CommonLabels.alertname }}"
        icon_emoji: ":ocean:"
  - name: database
    slack_configs:
      - <<: *slack
        api_url: https://slack.com/api/chat.postMessage
        channel: C0123456789
        send_resolved: true
        http_config:
          authorization: { credentials: xoxb-made-up }
  - name: on call
    pagerduty_configs:
      - routing_key: 0123456789abcdef0123456789abcdef
    opsgenie_configs:
      - priority: P1
  - name: watchdog
    webhook_configs:
      - url: http://watchdog.example/made-up
  - name: billing
    email_configs:
      - to: billing@example.com
    wechat_configs:
      - to_party: "1"
  - name: archive
    webhook_configs:
      - url: https://archive.example/made-up

inhibit_rules:
  - source_matchers: [severity=critical]
    target_match_re: { severity: warning|info }
    equal: [cluster]
  - source_match: { alertname: Maintenance }

time_intervals:
  - name: office
    time_intervals:
      - weekdays: ["monday:friday"]
        times: [{ start_time: "08:30", end_time: "17:00" }]
        location: Europe/Berlin
  - name: upgrades
    time_intervals:
      - weekdays: ["sunday:monday"]
        times: [{ start_time: "22:00", end_time: "24:00" }]
      - days_of_month: ["1"]
