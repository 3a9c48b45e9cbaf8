# Unit tests of ../alerts.yaml: promtool test rules.
rule_files: [../alerts.yaml]
evaluation_interval: 1m
tests:
  - name: 'the state of the compactor becomes failed'
    interval: 1m
    input_series:
      - {series: 'netsy_job_state{cluster="prod", namespace="storage", job="storage/prod-netsy", instance="node-1", task="compactor", state="failed"}', values: '0x10 1x20'}
    alert_rule_test:
      - {eval_time: 13m, alertname: NetsyJobFailed, exp_alerts: []}
      - eval_time: 20m
        alertname: NetsyJobFailed
        exp_alerts:
          - exp_labels: {cluster: prod, namespace: storage, job: storage/prod-netsy, task: compactor, severity: warning}
            exp_annotations:
              summary: 'A Netsy job has failed'
              description: 'Netsy prod (storage/prod-netsy): the last run of the compactor failed. netsyctl status shows the error.'
              runbook_url: 'https://github.com/netsy-io/netsy/blob/main/docs/reference/alerts.md#netsyjobfailed'
  - name: 'the state of the copy becomes overdue'
    interval: 1m
    input_series:
      - {series: 'netsy_job_state{cluster="prod", namespace="storage", job="storage/prod-netsy", instance="node-1", task="copy", state="overdue"}', values: '0x10 1x20'}
    alert_rule_test:
      - {eval_time: 13m, alertname: NetsyJobOverdue, exp_alerts: []}
      - eval_time: 20m
        alertname: NetsyJobOverdue
        exp_alerts:
          - exp_labels: {cluster: prod, namespace: storage, job: storage/prod-netsy, task: copy, severity: warning}
            exp_annotations:
              summary: 'A Netsy job is overdue'
              description: 'Netsy prod (storage/prod-netsy): the copy has missed its schedule, or has never run. Check its timer, CronJob or service, and its log.'
              runbook_url: 'https://github.com/netsy-io/netsy/blob/main/docs/reference/alerts.md#netsyjoboverdue'
  - name: 'the state of the compactor becomes never_ran'
    interval: 1m
    input_series:
      - {series: 'netsy_job_state{cluster="prod", namespace="storage", job="storage/prod-netsy", instance="node-1", task="compactor", state="never_ran"}', values: '0x10 1x20'}
    alert_rule_test:
      - {eval_time: 13m, alertname: NetsyJobOverdue, exp_alerts: []}
      - eval_time: 20m
        alertname: NetsyJobOverdue
        exp_alerts:
          - exp_labels: {cluster: prod, namespace: storage, job: storage/prod-netsy, task: compactor, severity: warning}
            exp_annotations:
              summary: 'A Netsy job is overdue'
              description: 'Netsy prod (storage/prod-netsy): the compactor has missed its schedule, or has never run. Check its timer, CronJob or service, and its log.'
              runbook_url: 'https://github.com/netsy-io/netsy/blob/main/docs/reference/alerts.md#netsyjoboverdue'
