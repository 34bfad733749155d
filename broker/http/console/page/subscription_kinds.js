// Subscriptions that stand for a group or queue of another protocol: what they are, and which actions have an effect on them.
import { isNameOfLetters, partitionOf } from "./topic_names.js";
import { pageLink } from "./widgets.js";

const MQTT = /^geminga\.own\.mqtt\/([^@]+)(?:@\d+\/(.*))?$/s, AMQP_FEED = /^amqp\..*\.[0-9a-f]{16}$/s;

export const isKafkaGroup = (subscription) => subscription.kafkaOffset !== undefined;
export const isGroup = (subscription) => isKafkaGroup(subscription) || subscription.rocketmqOffset !== undefined;
export const isQueue = (name, key) => key === "amqp" && name.local.startsWith("amqp.");
// A client's own policy marks no subscription.
export const holdsLetters = (name, subscription) => Boolean(subscription.holdsDeadLetters) || isNameOfLetters(name.full);

// The name that the users of its protocol know.
export function shownNameOf(key) {
    const [, devices, group] = MQTT.exec(key) ?? [];
    if (devices) return group ? `$share/${group}` : "MQTT";
    return key.replace(/^kafka(-share)?\./, "");
}

// Returns {title, name, link: [text, address], cannotMove, cannotDelete, isInner}. `isInner`: its consumer is a part of the broker.
// An ordinary subscription has no title.
export function kindOf(name, key, subscription) {
    const namespace = name.space, queues = ["Queues", pageLink("amqp", { namespace })];
    if (isKafkaGroup(subscription))
        return { title: "Kafka group", link: ["Members and lag", pageLink("group", { namespace, name: key.replace(/^kafka\./, "") })], cannotMove: true, cannotDelete: true };
    if (isGroup(subscription)) return { title: "RocketMQ group", name: key.replace(/^rocketmq\./, ""), cannotMove: true, cannotDelete: true };
    if (key.startsWith("kafka-share.")) return { title: "Kafka share group" };
    if (key.startsWith("rocketmq-pop.")) return { title: "RocketMQ POP group", name: key.replace(/^rocketmq-pop\./, "") };
    if (isQueue(name, key)) return { title: "AMQP queue", link: queues, cannotDelete: true, isInner: true };
    if (AMQP_FEED.test(key)) return { title: "source of an AMQP queue", link: queues, isInner: true };
    const [, devices, group] = MQTT.exec(key) ?? [];
    if (devices) return { title: group ? `MQTT group $share/${group}` : "MQTT sessions", link: ["Sessions", pageLink("mqtt", { namespace: devices })], cannotMove: !group };
    const whole = partitionOf(name.full)?.base ?? name.full;
    if (holdsLetters(name, subscription)) return { link: ["Show letters", pageLink("letters", { name: whole, holder: key })] };
    return { link: ["Dead letters", pageLink("letters", { name: whole, subscription: key })] };
}
