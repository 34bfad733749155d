// The options of backups and of standby clusters, a part of the table in options.c.
    DYNAMIC_TEXT("geminga.backupUrl", backup.url, "",
         "Place of the scheduled backups: s3://BUCKET/PREFIX, gs://, azure:// or oss://, with the "
         "parameters endpoint and region, or a folder. If it is empty, there is no schedule."),
    DYNAMIC_TEXT("geminga.backupKeyFile", backup.key_file, "",
                 "File with a secret of at least 32 characters that encrypts backups. No backup "
                 "can be restored without it."),
    DYNAMIC_TEXT("geminga.backupCredentialId", backup.key_id, "",
         "Access key id for geminga.backupUrl. If it is empty, the credentials come from the "
                 "environment, the shared credentials file, or the role of the pod or instance."),
    DYNAMIC_TEXT("geminga.backupCredentialSecret", backup.key_secret, "",
                 "Secret of geminga.backupCredentialId."),
    TEXT("geminga.secretFolder", secret_folder, "/etc/geminga/secrets",
         "The only folder whose files a dynamic secret or key file of the offload store or of "
         "backups may name. Symbolic links in it are followed."),
    TIME("geminga.backupIntervalSeconds", backup.interval_s, "300", S, DYNAMIC,
         "Time from one scheduled backup to the next. With 0, only `geminga backup` takes them."),
    INT("geminga.backupsKept", backup.kept, "24", 1, 10000, DYNAMIC,
        "Number of the newest backups that are kept."),
    INT("geminga.backupDaysKept", backup.days_kept, "7", 0, 10000, DYNAMIC,
        "Number of days (UTC) whose first backup is kept, too. Days without a backup do not count."),
    SIZE_IN(1, "geminga.backupBytesPerSecond", backup.bytes_per_s, "104857600", 0, INT64_MAX,
            DYNAMIC, "Rate at which a backup reads and uploads entries. 0 is no limit."),
    SIZE_IN(1, "geminga.restoreBytesPerSecond", backup.restore_bytes_per_s, "104857600", 0,
            INT64_MAX, FIXED,
            "Rate at which a restored cluster copies its backup to the bookies. 0 is no limit."),
    INT("geminga.restoreDiskUsagePercent", backup.restore_disk_percent, "85", 1, 100, FIXED,
        "A restored cluster copies no ledger that would fill a bookie's disks beyond this, and "
        "reads it from the backup instead. A restore of single topics stops there. Keep it below "
        "the bookies' diskUsageWarnThreshold."),
    TIME_IN(S, "geminga.claimIntervalSeconds", backup.claim_interval_s, "60", 1, 3600, FIXED,
            "Interval at which the cluster renews its claim in object storage. After a start it "
            "deletes no object for 2.5 intervals, in which a running original can object."),
    TEXT("geminga.standbyKeyFile", standby.key_file, "",
         "File with a secret of at least 32 characters that a primary and its standby cluster "
         "share. It gives access to all data. If it is empty, the cluster can be neither."),
    BOOL("geminga.startAsStandby", standby.starts_as_standby, "false", FIXED,
         "An empty cluster becomes a standby, and serves no clients until it is promoted. A "
         "cluster with data or with a role ignores this."),
    TIME_IN(MS, "geminga.standbyIntervalMs", standby.interval_ms, "1000", 100, 3600000, FIXED,
            "Time from one cut that a primary ships to its standby to the next."),
    TEXT("geminga.regionName", standby.region, "",
         "Tells a primary and its standby apart in `geminga region`, since both have the same "
         "clusterName."),
