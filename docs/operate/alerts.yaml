# Alerts of Prometheus about the backup and a stand-by. monitoring.md explains them, and etcd's mixin
# has those about the rest.
groups:
  - name: tenet-backup
    rules:
      # A member that knows no restorable second reports the time since its start, which proves nothing.
      - alert: TenetBackupOld
        expr: |
          count without (instance, pod) (tenet_backup_age_seconds)
          unless
          count without (instance, pod) (tenet_backup_age_seconds < 600 and tenet_backup_restorable == 1)
        for: 5m
        labels:
          severity: critical
        annotations:
          summary: No archive of {{ $labels.job }} has the last ten minutes.
          description: Run "tenet ctl doctor", and read the logs of the members.

      - alert: TenetBackupBehind
        expr: tenet_backup_age_seconds > 60
        for: 5m
        labels:
          severity: warning
        annotations:
          summary: The backup of {{ $labels.instance }} is {{ $value | humanizeDuration }} behind.
          description: A large base takes a while. Otherwise check that the member has a leader, and its log.

      - alert: TenetBackupForeign
        expr: tenet_backup_failing{cause="foreign"} == 1
        for: 1m
        labels:
          severity: critical
        annotations:
          summary: The archive of {{ $labels.instance }} has the history of another cluster.
          description: >-
            If this cluster has lost its data, start all members with empty data directories and
            --backup-restore=latest. Otherwise move the archive away, or choose another --backup-url.

      # This includes the upkeep: an archive that does not expire grows, but stays young.
      - alert: TenetBackupFailing
        expr: |
          rate(tenet_backup_failures_total[5m]) > 0
          unless ignoring (cause)
          tenet_backup_failing{cause="foreign"} == 1
        for: 15m
        labels:
          severity: warning
        annotations:
          summary: "{{ $labels.instance }} keeps failing to write or maintain its archive."
          description: Its log says why. Check the bucket or the directory, the space there, the credentials and the keys.

      - alert: TenetBackupVerificationFailed
        expr: tenet_backup_verified == 0
        labels:
          severity: warning
        annotations:
          summary: The last trial restore by {{ $labels.instance }} has failed.
          description: Its log says why. It writes again what is damaged; "tenet backup verify" shows what is left.

      - alert: TenetNoBackup
        expr: |
          min without (instance, pod) (tenet_snapshot_age_seconds) > 25 * 3600
          unless
          count without (instance, pod) (tenet_backup_age_seconds or tenet_standby_lag_seconds)
        for: 15m
        labels:
          severity: warning
        annotations:
          summary: "{{ $labels.job }} has no continuous backup, and no snapshot was saved for a day."
          description: Start the members with --backup-url.

      - alert: TenetStandbyBehind
        expr: tenet_standby_lag_seconds > 60
        for: 5m
        labels:
          severity: warning
        annotations:
          summary: The stand-by {{ $labels.instance }} is {{ $value | humanizeDuration }} behind.
          description: Check the cluster that it follows. If that is lost, run "tenet backup promote".

      - alert: TenetStandbyFailing
        expr: tenet_standby_failing == 1
        for: 5m
        labels:
          severity: critical
        annotations:
          summary: The stand-by {{ $labels.instance }} cannot read its archive.
          description: Its log says why.
