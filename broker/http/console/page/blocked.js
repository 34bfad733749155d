// Reasons why a subscription is blocked, as the broker names them, and what to do.
import { h } from "./dom.js";
import { isNameOfLetters } from "./topic_names.js";

const reasons = {
    noConsumers: ["No consumer", "Start the application that reads this subscription, or delete the subscription if it is no longer needed: its backlog keeps room on the disks."],
    noPermits: ["Consumer does not receive", "See whether the application hangs or works on earlier messages."],
    notAcknowledged: ["Does not acknowledge", "See whether the application acknowledges them."],
    consumerUnacked: ["Too many unacknowledged", "See whether the application hangs or forgets to acknowledge."],
    ackStateFull: ["Too many gaps in the acknowledgements", "Acknowledge or skip the oldest messages."],
    subscriptionUnacked: ["Too many unacknowledged", "See whether the application hangs or forgets to acknowledge."],
    inactive: ["Another consumer is active", "This is normal with Exclusive and Failover."],
    takeover: ["Changes its active consumer", "This ends in a moment."],
    connectionFull: ["Consumer does not read", "The network or the application is slower than the topic."],
    keysDraining: ["Keys wait for their former consumer", "Look at that consumer."],
    tooManyWaiting: ["Too many keys wait", "Too many messages wait for the consumers of their keys. Look at the slowest consumer."],
    keysWithoutConsumer: ["Keys without consumer", "No consumer has taken these ranges of keys. Start a consumer with the missing ranges."],
    noMatchingConsumer: ["No filter matches", "Start a consumer whose filter accepts these messages, or skip them."],
    matchingConsumerBusy: ["Matching consumer does not receive", "Look at the consumers whose filters accept these messages."],
    rateLimit: ["Rate limit", "Raise the limit if it is too low."],
    delayed: ["Delayed messages", "The delivery time of the next messages has not come."],
    retryWaiting: ["Retries wait", "These messages have failed, and their next delivery is not due yet."],
    retryLogUnavailable: ["Counts of retries are not available", "Look at the bookies and the metadata servers if this lasts."],
    consumerReserved: ["Tries a message alone", "A consumer has lost its connection. This ends when the message is answered."],
    incompleteChunks: ["Chunks wait for the rest of their message", "Their producer is slow, or has stopped in the middle of a message."],
    reading: ["Reads from storage", "The bookies take long to answer if this lasts."],
    memoryFull: ["Memory is used up", "Give the broker more memory if this lasts."],
    moving: ["Is being moved", "This ends in a moment."],
    openTransaction: ["Transaction is open", "The page Transactions shows it, and can abort it."],
    unknownOutcome: ["Outcome of a transaction is lost", "Its marker is damaged in all replicas. Abort the transaction on this topic to go on."],
    targetUnavailable: ["Other topic refuses", "The messages stay until that topic accepts them. Look at its permissions, quota and schema."],
    lowPriority: ["Low priority waits", "The oldest message keeps all later ledgers. Add consumers, or set queue.priority.fairness."],
    readingPriorities: ["Reads priorities", "This ends when the stored messages have been read once."],
    lostEntries: ["Entries are lost", "Start the missing bookies. If they are gone, skip these entries."],
    unreadableEntry: ["Entry is damaged", "Skip it to go on."],
    storageUnavailable: ["Storage is not available", "Bring the bookies or the object store back, or skip these entries."],
    kafkaGroup: ["Group does not commit", "See whether its members hang, or fail at one record. The group's page leads to that record. Consumers that assign partitions themselves are no members, and may also have stopped."],
    rocketmqGroup: ["Group does not commit", "See whether its consumers hang, or fail at one message. mqadmin consumerProgress names the client of each queue."],
    caughtUp: ["Has everything", "There is nothing to deliver."],
    none: ["Delivers", "Messages are being delivered."],
};

export function titleOf(reason) {
    return reasons[reason]?.[0] ?? reason;
}

// The subscription of a group is only a view, and that of a queue cannot be deleted by itself.
export function adviceOf(reason, subscription = "", isGroup = subscription.startsWith("kafka."), holdsLetters = false) {
    if (reason === "noConsumers" && holdsLetters) return "It keeps dead letters. Send them back, or skip those that are no longer needed.";
    if (reason === "noConsumers" && isGroup)
        return "Start the group's consumers, or delete the group. Retention does not wait for it, so it may miss records.";
    if (reason === "noConsumers" && subscription === "amqp") return "Start a consumer, or purge or delete the queue: its messages keep room on the disks.";
    return reasons[reason]?.[1] ?? "";
}

// A subscription may lack consumers on purpose.
export function isFault(reason) {
    return reason !== "noConsumers";
}

export function tagOf({ reason, subscription, holdsDeadLetters }, topic) {
    if (!isFault(reason) && (holdsDeadLetters || isNameOfLetters(topic))) return h("a", { class: "tag warn", href: "#/dead-letters" }, "Dead letters");
    return h("span", { class: `tag ${isFault(reason) ? "bad" : "warn"}`, title: adviceOf(reason, subscription) }, titleOf(reason));
}
