# Alert rules for Prometheus, for problems that tidegate cannot report itself. The job is called `tidegate`.
groups:
  - name: tidegate
    rules:
      - alert: TidegateDown
        expr: up{job="tidegate"} == 0
        for: 2m
        labels:
          severity: critical
        annotations:
          summary: tidegate on {{ $labels.instance }} does not respond, so no alerts are sent
          description: Run `sudo systemctl status tidegate` and `sudo journalctl -u tidegate` on that machine.
      - alert: TidegateStoreFailing
        expr: tidegate_store_up == 0
        for: 1m
        labels:
          severity: critical
        annotations:
          summary: tidegate on {{ $labels.instance }} cannot write to its state folder
          description: Free disk space, or fix the permissions of the state folder. tidegate continues by itself.
      - alert: TidegateIntegrationUnavailable
        expr: tidegate_integration_state{state="working"} == 0
        for: 5m
        labels:
          severity: error
        annotations:
          summary: tidegate on {{ $labels.instance }} cannot deliver alerts to {{ $labels.integration }}
          description: The log of tidegate names the cause, such as an invalid token. The events are kept.
      - alert: TidegateSourceUnavailable
        expr: tidegate_source_up == 0
        for: 5m
        labels:
          severity: error
        annotations:
          summary: tidegate on {{ $labels.instance }} cannot read the source {{ $labels.source }}
          description: The log of tidegate names the cause.
      - alert: TidegateDeadLetters
        expr: tidegate_integration_dead_letters > 0
        labels:
          severity: warning
        annotations:
          summary: '{{ $labels.integration }} rejected {{ $value }} events of tidegate on {{ $labels.instance }}'
          description: Run `tidegate dead list`, fix the cause, and run `tidegate dead retry --all`.
      - alert: TidegateEventsDropped
        expr: increase(tidegate_integration_dropped_total[1h]) > 0
        labels:
          severity: warning
        annotations:
          summary: tidegate on {{ $labels.instance }} dropped events for {{ $labels.integration }}
          description: The integration was unavailable for long, or is too slow. A larger `bulk_size` keeps more logs and metrics.
