# For k8s/test/day.py: what takes hours in production takes a minute. The chart 0.4 has to accept these values, too.
zookeeper:
  configData: {snapCount: "1000"}
bookkeeper:
  configData:
    journalMaxBackups: "0"
    logSizeLimit: "4194304"
    gcWaitTime: "10000"
    minorCompactionInterval: "15"
    majorCompactionInterval: "30"
broker:
  configData:
    brokerDeduplicationEnabled: "true"
    brokerDeduplicationSnapshotIntervalSeconds: "15"
    loadBalancerResourceQuotaUpdateIntervalMinutes: "1"
    managedLedgerMinLedgerRolloverTimeMinutes: "0"
    managedLedgerMaxLedgerRolloverTimeMinutes: "1"
    retentionCheckIntervalInSeconds: "10"
  storageOffload:
    driver: aws-s3
    bucket: bucket
    region: us-east-1
    serviceEndpoint: http://objects:9000
    secret: objects
    managedLedgerOffloadAutoTriggerSizeThresholdBytes: "0"
    managedLedgerOffloadDeletionLagMs: "10000"
# Commands have to work while another node is lost.
toolset:
  nodeSelector: {kubernetes.io/hostname: n1}
