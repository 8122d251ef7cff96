# Like alerts.test.yml, for the rules on schedules. Each schedule's name says what happens to it.
rule_files:
  - alerts.yml
evaluation_interval: 1m
tests:
  # Each cause raises one alert, and a freeze raises none.
  - interval: 1m
    input_series:
      - series: 'rollcall_schedule_last_timestamp_seconds{job="a", instance="p1", schedule="missed", status="missed"}'
        values: 0x20 stale
      - series: 'rollcall_schedule_last_timestamp_seconds{job="a", instance="p2", schedule="missed", status="missed"}'
        values: 0x20 stale
      - series: 'rollcall_schedule_last_timestamp_seconds{job="a", instance="p1", schedule="missed", status="complete"}'
        values: _x21 1200x9
      - series: 'rollcall_schedule_halted{job="a", instance="p1", schedule="missed"}'
        values: 0x30
      - series: 'rollcall_schedule_last_timestamp_seconds{job="a", instance="p1", schedule="halted", status="missed"}'
        values: 0x30
      - series: 'rollcall_schedule_halted{job="a", instance="p1", schedule="halted"}'
        values: 1x30
      - series: 'rollcall_schedule_last_timestamp_seconds{job="a", instance="p1", schedule="frozen", status="frozen"}'
        values: 0x30
      - series: 'rollcall_schedule_last_timestamp_seconds{job="a", instance="p1", schedule="incomplete", status="incomplete"}'
        values: 0x30
      - series: 'rollcall_concern{job="a", instance="p1", kind="problem", problem="schedule missed: occurrence missed"}'
        values: 1x30
      - series: 'rollcall_concern{job="a", instance="p1", kind="problem", problem="schedule halted: schedule halted"}'
        values: 1x30
      - series: 'rollcall_concern{job="a", instance="p1", kind="problem", problem="schedule incomplete: machines left"}'
        values: 1x30
    alert_rule_test:
      - {alertname: RollcallScheduleHalted, eval_time: 14m, exp_alerts: []}
      - {alertname: RollcallOccurrenceMissed, eval_time: 14m, exp_alerts: []}
      - {alertname: RollcallOccurrenceMissed, eval_time: 22m, exp_alerts: []}
      - alertname: RollcallScheduleHalted
        eval_time: 20m
        exp_alerts:
          - exp_labels: {severity: warning, job: a, schedule: halted}
            exp_annotations:
              summary: Schedule halted in a patches nothing until somebody sets it again.
              description: Run `rollcall schedule list halted` for the cause and the command.
      - alertname: RollcallOccurrenceMissed
        eval_time: 20m
        exp_alerts:
          - exp_labels: {severity: warning, job: a, schedule: missed}
            exp_annotations:
              summary: Schedule missed in a has missed the night of 1970-01-01 00:00:00 +0000 UTC.
              description: >-
                Run `rollcall schedule list missed` for the cause, and `rollcall schedule start missed` to patch now.
      - alertname: RollcallProblem
        eval_time: 20m
        exp_alerts:
          - exp_labels: {severity: warning, job: a, problem: "schedule incomplete: machines left"}
            exp_annotations:
              summary: "An error lasts in a: schedule incomplete: machines left."
              description: Run `rollcall doctor`.

  # The peer p2 is cut off, and cluster b has no leader. A frozen occurrence begins and ends like a punctual one.
  - interval: 1m
    input_series:
      - {series: 'rollcall_is_leader{job="a", instance="p1"}', values: 1x30}
      - {series: 'rollcall_is_leader{job="a", instance="p2"}', values: 0x30}
      - {series: 'rollcall_is_leader{job="b", instance="p1"}', values: 0x30}
      - series: 'rollcall_schedule_next_timestamp_seconds{job="a", instance="p1", schedule="late"}'
        values: 60x30
      - series: 'rollcall_schedule_next_timestamp_seconds{job="b", instance="p1", schedule="late"}'
        values: 60x30
      - series: 'rollcall_schedule_next_timestamp_seconds{job="a", instance="p1", schedule="punctual"}'
        values: 60 86460x29
      - series: 'rollcall_schedule_window_end_timestamp_seconds{job="a", instance="p1", schedule="punctual"}'
        values: _ 600x9 stale
      - series: 'rollcall_schedule_next_timestamp_seconds{job="a", instance="p2", schedule="punctual"}'
        values: 60x30
      - series: 'rollcall_schedule_next_timestamp_seconds{job="a", instance="p1", schedule="started-by-hand"}'
        values: 60x30
      - series: 'rollcall_schedule_window_end_timestamp_seconds{job="a", instance="p1", schedule="started-by-hand"}'
        values: 3600x30
      - series: 'rollcall_schedule_window_end_timestamp_seconds{job="a", instance="p1", schedule="in-its-last-turn"}'
        values: -3600x30
      - series: 'rollcall_schedule_window_end_timestamp_seconds{job="a", instance="p1", schedule="stuck"}'
        values: -10740x30
    alert_rule_test:
      - {alertname: RollcallOccurrenceOverdue, eval_time: 16m, exp_alerts: []}
      - alertname: RollcallOccurrenceOverdue
        eval_time: 30m
        exp_alerts:
          - exp_labels: {severity: warning, job: a, schedule: late, awaited: start}
            exp_annotations:
              summary: The start of a night of late in a is overdue.
              description: Run `rollcall schedule list late`, and check the clocks of the peers.
          - exp_labels: {severity: warning, job: a, schedule: stuck, awaited: end}
            exp_annotations:
              summary: The end of a night of stuck in a is overdue.
              description: Run `rollcall schedule list stuck`, and check the clocks of the peers.
