-- One row: the version, the database's identifier, the state, the lag in bytes, and whether replay is paused.
SELECT split_part(current_setting('server_version'), ' ', 1), (SELECT system_identifier FROM pg_control_system()),
    state, coalesce(lag, 0), CASE WHEN pg_is_in_recovery() THEN pg_is_wal_replay_paused() ELSE false END
FROM (
    SELECT 1, 'primary', NULL::numeric WHERE NOT pg_is_in_recovery()
UNION ALL
    SELECT 2, 'streaming', greatest(0, latest_end_lsn - pg_last_wal_replay_lsn())
    FROM pg_stat_wal_receiver WHERE status = 'streaming'
UNION ALL
    -- Before PostgreSQL 12, these settings are lines of recovery.conf.
    SELECT 3, 'archive', NULL FROM pg_read_file('recovery.conf', 0, 1000000, true) AS file
    WHERE coalesce(current_setting('restore_command', true) <> '', file ~ '(?n)^\s*restore_command')
        AND NOT coalesce(current_setting('primary_conninfo', true) <> '', file ~ '(?n)^\s*primary_conninfo')
UNION ALL
    SELECT 4, 'disconnected', NULL
) AS states (priority, state, lag)
ORDER BY priority
LIMIT 1;
