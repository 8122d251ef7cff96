# Like alerts.test.yml, for the rules that wait for days. They are evaluated once an hour, which keeps the test quick.
rule_files:
  - alerts.yml
evaluation_interval: 1h
tests:
  # After a day, a slow scan leaves m1 without counts for ten minutes.
  - interval: 10m
    input_series:
      - series: 'rollcall_node_left_out_security_updates{job="a", instance="p1", node="m1"}'
        values: 1x143 stale 1x150
    alert_rule_test:
      - alertname: RollcallMachineUnpatched
        eval_time: 49h
        exp_alerts:
          - exp_labels: {severity: warning, job: a, node: m1, need: security updates}
            exp_annotations:
              summary: Machine m1 in a has needed security updates for two days.
              description: >-
                Run `rollcall patch --dry-run --nodes m1`. It shows what a patch would do, and what it leaves out.

  # The count of m1 changes, but never to 0. m2 is patched within a day. The lists of m4 are from a week before the start.
  - interval: 1h
    input_series:
      - {series: 'rollcall_node_security_updates{job="a", instance="p1", node="m1"}', values: 1x25 3x25}
      - {series: 'rollcall_node_security_updates{job="a", instance="p2", node="m1"}', values: 1x25 3x25}
      - {series: 'rollcall_node_security_updates{job="a", instance="p1", node="m2"}', values: 2x23 0x27}
      - {series: 'rollcall_node_package_lists_timestamp_seconds{job="a", instance="p1", node="m2"}', values: 0x50}
      - {series: 'rollcall_node_left_out_security_updates{job="a", instance="p1", node="m5"}', values: 1x50}
      - {series: 'rollcall_node_left_out_security_updates{job="a", instance="p1", node="m2"}', values: 0x50}
      - {series: 'rollcall_node_updates_unknown{job="a", instance="p1", node="m6"}', values: 1x50}
      - {series: 'rollcall_node_reboot_due{job="a", instance="p1", node="m1"}', values: 1x50}
      - {series: 'rollcall_node_unclassified_updates{job="a", instance="p1", node="m3"}', values: 4x50}
      - series: 'rollcall_node_package_lists_timestamp_seconds{job="a", instance="p1", node="m4"}'
        values: -604801x50
    alert_rule_test:
      - {alertname: RollcallMachineUnpatched, eval_time: 47h, exp_alerts: []}
      - alertname: RollcallMachineUnpatched
        eval_time: 49h
        exp_alerts:
          - exp_labels: {severity: warning, job: a, node: m1, need: security updates}
            exp_annotations:
              summary: Machine m1 in a has needed security updates for two days.
              description: >-
                Run `rollcall patch --dry-run --nodes m1`. It shows what a patch would do, and what it leaves out.
          - exp_labels: {severity: warning, job: a, node: m5, need: security updates}
            exp_annotations:
              summary: Machine m5 in a has needed security updates for two days.
              description: >-
                Run `rollcall patch --dry-run --nodes m5`. It shows what a patch would do, and what it leaves out.
          - exp_labels: {severity: warning, job: a, node: m6, need: a check for updates}
            exp_annotations:
              summary: Machine m6 in a has needed a check for updates for two days.
              description: >-
                Run `rollcall patch --dry-run --nodes m6`. It shows what a patch would do, and what it leaves out.
          - exp_labels: {severity: warning, job: a, node: m1, need: a reboot}
            exp_annotations:
              summary: Machine m1 in a has needed a reboot for two days.
              description: >-
                Run `rollcall patch --dry-run --nodes m1`. It shows what a patch would do, and what it leaves out.
          - exp_labels: {severity: warning, job: a, node: m3, need: unclassified updates}
            exp_annotations:
              summary: Machine m3 in a has needed unclassified updates for two days.
              description: >-
                Run `rollcall patch --dry-run --nodes m3`. It shows what a patch would do, and what it leaves out.
          - exp_labels: {severity: warning, job: a, node: m4, need: new package lists}
            exp_annotations:
              summary: Machine m4 in a has needed new package lists for two days.
              description: >-
                Run `rollcall patch --dry-run --nodes m4`. It shows what a patch would do, and what it leaves out.
