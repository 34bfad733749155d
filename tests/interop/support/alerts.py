"""Each alert of geminga.rules.yaml, with the kinds of findings that show its condition in `geminga status`, or with the
reason why it has none. tests/tools/test_alerts.py checks that the table is complete."""

from typing import NamedTuple


class NoFinding(NamedTuple):
    sort: str
    reason: str


def trend(reason):
    return NoFinding("trend", reason)


def outside(reason):
    """The condition is one of Prometheus or of the canary."""
    return NoFinding("outside", reason)


GROWTH = trend("it compares 30 minutes of samples, and a large backlog that advances is no fault")
CANARY = outside("the canary is a client that need not run, and only it knows what it has sent and received")
STUCK_GROUP = ("groupSilent", "subscriptionBlocked")

ALERTS = {
    "GemingaServerDown": ("brokerDown", "brokerMissing", "bookieDown", "metadataServerDown"),
    "GemingaBrokerMissing": ("brokerMissing", "brokerSilent"),
    "GemingaBookieDown": ("bookieDown", "tooFewBookies"),
    "GemingaBrokersDiffer": ("settingsDiffer", "versionsDiffer"),
    "GemingaOffloadFails": ("offloadFails",),
    "GemingaBackupsFail": ("backupsFail",),
    "GemingaProducersRefused": ("producersRefused",),
    "GemingaProblem": ("other", "metadataServerProblem", "brokersRefuse", "cannotReach", "noLeaderBroker",
                       "loadReportOld", "readersWait", "recordFull", "shardUnavailable"),
    "GemingaHealthUnknown": ("notAsked", "noAnswer", "brokersUnknown", "bookiesUnknown", "damageUnknown"),
    "GemingaMetricsWithheld": outside("it is about the login of Prometheus"),
    "GemingaCertificateExpires": ("certificateExpires", "certificateExpired", "certificateRefused"),
    "GemingaNoMetadataService": ("brokerWithoutMetadata", "metadataMajorityLost"),
    "GemingaNoMetadataLeader": ("metadataMajorityLost",),
    "GemingaMetadataServerMissing": ("metadataServerDown", "cannotReach"),
    "GemingaBookieNotWritable": ("bookieReadOnly", "bookieDown"),
    "GemingaBookieDiskFull": ("diskFull",),
    "GemingaLedgersNotDeleted": trend("it counts a bookie's failed collections of an hour; their effect is diskFull"),
    "GemingaLedgersLackCopies": ("ledgersLackCopies",),
    "GemingaLedgersInTooFewRacks": ("ledgersInTooFewRacks",),
    "GemingaDamagedData": ("dataDamaged",),
    "GemingaDataLost": ("dataLost",),
    "GemingaDamageReported": ("dataDamaged", "dataRepaired", "damageOmitted"),
    "GemingaBackupIsOld": ("backupOld", "backupsFail"),
    "GemingaBrokerSteppedAside": ("brokerSteppedAside",),
    "GemingaBrokersUnreachable": ("cannotReach", "brokerSilent"),
    "GemingaTopicsStalled": ("topicsStalled",),
    "GemingaBookieInDoubt": ("bookieInDoubt",),
    "GemingaEntriesLost": ("dataLost",),
    "GemingaLostEntriesSkipped": ("entriesLost",),
    "GemingaBacklogGrows": GROWTH,
    "GemingaNoConsumer": ("noConsumers",),
    "GemingaNoAcknowledgements": ("subscriptionBlocked",),
    "GemingaBacklogQuota": ("backlogNearQuota", "producersRefused"),
    "GemingaReplicationDisconnected": ("replicationHeldUp",),
    "GemingaRegionAtRisk": ("replicationBehind", "replicationHeldUp"),
    "GemingaStandbyBehind": ("standbyProblem", "standby"),
    "GemingaClusterFenced": ("standby",),
    "GemingaPrimaryWaits": ("standby",),
    "GemingaClusterIsCopy": ("copy",),
    "GemingaSlowStorage": trend("it counts single slow writes of 5 minutes; writes that hang are topicsStalled"),
    "GemingaMemoryFull": ("memoryFull",),
    "GemingaFileDescriptors": ("fileDescriptors",),
    "GemingaDeadLettersStuck": ("subscriptionBlocked",),
    "GemingaHalfMessagesParked": ("halfMessagesParked",),
    "GemingaHalfMessagesStuck": ("halfMessagesStuck", "delayedMessagesStuck"),
    "GemingaKafkaGroupDead": ("noConsumers",),
    "GemingaKafkaGroupStuck": STUCK_GROUP,
    "GemingaKafkaGroupBehind": GROWTH,
    "GemingaRocketmqGroupDead": ("noConsumers",),
    "GemingaRocketmqGroupStuck": STUCK_GROUP,
    "GemingaRocketmqGroupBehind": GROWTH,
    "GemingaMqttSharedSubscriptionStalled": ("subscriptionBlocked", "noConsumers"),
    "GemingaMqttMessagesDropped": ("mqttMessagesDropped", "sessionFull", "offlineSessionFull"),
    "GemingaMqttMessagesUnstored": ("mqttMessagesUnstored",),
    "GemingaAmqpMessagesRefused": ("amqpMessagesRefused",),
    "GemingaAmqpPublishersBlocked": ("amqpPublishersBlocked",),
    "GemingaAmqpDeadLettersStuck": ("amqpDeadLettersStuck",),
    "GemingaAmqpQueueStalled": ("subscriptionBlocked", "consumerStuck"),
    "GemingaAmqpConsumerStuck": ("consumerSilent", "consumerStuck"),
    "GemingaAmqpNoConsumer": ("noConsumers",),
    "GemingaAmqpQueueGrows": GROWTH,
    "GemingaCanaryGaps": CANARY,
    "GemingaCanaryCopies": CANARY,
    "GemingaCanarySilent": CANARY,
    "GemingaCanarySlow": CANARY,
    "GemingaCanaryBlind": CANARY,
}
