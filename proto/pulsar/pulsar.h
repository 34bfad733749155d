// Pulsar's binary protocol: frames, commands, and the entries that follow some commands. See
// docs/protocols/pulsar-wire-behaviour.md, 1.
//
// A FRAME is, big-endian:
//   total size, 4 bytes: size of the rest
//   command size, 4
//   BaseCommand, a Protocol Buffers message: the type of the command and its body
//   an entry, up to the end of the frame; only with SEND and MESSAGE
//
// AN ENTRY, as it is sent, stored and delivered:
//   0x0E02, 2 bytes; size, 4; BrokerEntryMetadata, added by the broker that stored it. Optional
//   0x0E01, 2 bytes; CRC32C of the rest, 4. Optional
//   metadata size, 4; MessageMetadata; payload, up to the end
#ifndef GEMINGA_PROTO_PULSAR_PULSAR_H
#define GEMINGA_PROTO_PULSAR_PULSAR_H

#include "proto/pulsar/pulsar_commands.h"
#include "proto/pulsar/pulsar_scalable.h"

// The values are also the field numbers of the bodies in BaseCommand.
enum proto_pulsar_type {
    PROTO_PULSAR_CONNECT = 2,
    PROTO_PULSAR_CONNECTED,
    PROTO_PULSAR_SUBSCRIBE,
    PROTO_PULSAR_PRODUCER,
    PROTO_PULSAR_SEND,
    PROTO_PULSAR_SEND_RECEIPT,
    PROTO_PULSAR_SEND_ERROR,
    PROTO_PULSAR_MESSAGE,
    PROTO_PULSAR_ACK,
    PROTO_PULSAR_FLOW,
    PROTO_PULSAR_UNSUBSCRIBE,
    PROTO_PULSAR_SUCCESS,
    PROTO_PULSAR_ERROR,
    PROTO_PULSAR_CLOSE_PRODUCER,
    PROTO_PULSAR_CLOSE_CONSUMER,
    PROTO_PULSAR_PRODUCER_SUCCESS,
    PROTO_PULSAR_PING,
    PROTO_PULSAR_PONG,
    PROTO_PULSAR_REDELIVER_UNACKNOWLEDGED_MESSAGES,
    PROTO_PULSAR_PARTITIONED_METADATA,
    PROTO_PULSAR_PARTITIONED_METADATA_RESPONSE,
    PROTO_PULSAR_LOOKUP,
    PROTO_PULSAR_LOOKUP_RESPONSE,
    PROTO_PULSAR_CONSUMER_STATS,
    PROTO_PULSAR_CONSUMER_STATS_RESPONSE,
    PROTO_PULSAR_REACHED_END_OF_TOPIC,
    PROTO_PULSAR_SEEK,
    PROTO_PULSAR_GET_LAST_MESSAGE_ID,
    PROTO_PULSAR_GET_LAST_MESSAGE_ID_RESPONSE,
    PROTO_PULSAR_ACTIVE_CONSUMER_CHANGE,
    PROTO_PULSAR_GET_TOPICS_OF_NAMESPACE,
    PROTO_PULSAR_GET_TOPICS_OF_NAMESPACE_RESPONSE,
    PROTO_PULSAR_GET_SCHEMA,
    PROTO_PULSAR_GET_SCHEMA_RESPONSE,
    PROTO_PULSAR_AUTH_CHALLENGE,
    PROTO_PULSAR_AUTH_RESPONSE,
    PROTO_PULSAR_ACK_RESPONSE,
    PROTO_PULSAR_GET_OR_CREATE_SCHEMA,
    PROTO_PULSAR_GET_OR_CREATE_SCHEMA_RESPONSE,
    PROTO_PULSAR_NEW_TXN = 50,
    PROTO_PULSAR_NEW_TXN_RESPONSE,
    PROTO_PULSAR_ADD_PARTITION_TO_TXN,
    PROTO_PULSAR_ADD_PARTITION_TO_TXN_RESPONSE,
    PROTO_PULSAR_ADD_SUBSCRIPTION_TO_TXN,
    PROTO_PULSAR_ADD_SUBSCRIPTION_TO_TXN_RESPONSE,
    PROTO_PULSAR_END_TXN,
    PROTO_PULSAR_END_TXN_RESPONSE,
    PROTO_PULSAR_END_TXN_ON_PARTITION,
    PROTO_PULSAR_END_TXN_ON_PARTITION_RESPONSE,
    PROTO_PULSAR_END_TXN_ON_SUBSCRIPTION,
    PROTO_PULSAR_END_TXN_ON_SUBSCRIPTION_RESPONSE,
    PROTO_PULSAR_TC_CLIENT_CONNECT_REQUEST,
    PROTO_PULSAR_TC_CLIENT_CONNECT_RESPONSE,
    PROTO_PULSAR_WATCH_TOPIC_LIST,
    PROTO_PULSAR_WATCH_TOPIC_LIST_SUCCESS,
    PROTO_PULSAR_WATCH_TOPIC_UPDATE,
    PROTO_PULSAR_WATCH_TOPIC_LIST_CLOSE,
    PROTO_PULSAR_TOPIC_MIGRATED,
    PROTO_PULSAR_SCALABLE_TOPIC_LOOKUP = 70,
    PROTO_PULSAR_SCALABLE_TOPIC_UPDATE,
    PROTO_PULSAR_SCALABLE_TOPIC_CLOSE,
    PROTO_PULSAR_SCALABLE_TOPIC_SUBSCRIBE,
    PROTO_PULSAR_SCALABLE_TOPIC_SUBSCRIBE_RESPONSE,
    PROTO_PULSAR_WATCH_SCALABLE_TOPICS = 76,
    PROTO_PULSAR_WATCH_SCALABLE_TOPICS_UPDATE,
    PROTO_PULSAR_WATCH_SCALABLE_TOPICS_CLOSE,
    PROTO_PULSAR_SCALABLE_TOPIC_UNSUBSCRIBE = 82,
    PROTO_PULSAR_TYPES
};

struct proto_pulsar_command {
    enum proto_pulsar_type type;
    union {  // PING and PONG have no body
        struct proto_pulsar_connect connect;
        struct proto_pulsar_connected connected;
        struct proto_pulsar_subscribe subscribe;
        struct proto_pulsar_producer producer;
        struct proto_pulsar_send send;
        struct proto_pulsar_send_receipt send_receipt;
        struct proto_pulsar_send_error send_error;
        struct proto_pulsar_message message;
        struct proto_pulsar_ack ack;
        struct proto_pulsar_flow flow;
        struct proto_pulsar_unsubscribe unsubscribe;
        struct proto_pulsar_success success;
        struct proto_pulsar_error error;
        struct proto_pulsar_close_producer close_producer;
        struct proto_pulsar_close_consumer close_consumer;
        struct proto_pulsar_producer_success producer_success;
        struct proto_pulsar_redeliver redeliver;
        struct proto_pulsar_partitions partitions;
        struct proto_pulsar_partitions_response partitions_response;
        struct proto_pulsar_lookup lookup;
        struct proto_pulsar_lookup_response lookup_response;
        struct proto_pulsar_consumer_stats consumer_stats;
        struct proto_pulsar_consumer_stats_response consumer_stats_response;
        struct proto_pulsar_end_of_topic end_of_topic;
        struct proto_pulsar_seek seek;
        struct proto_pulsar_last_id last_id;
        struct proto_pulsar_last_id_response last_id_response;
        struct proto_pulsar_active_change active_change;
        struct proto_pulsar_topics topics;
        struct proto_pulsar_topics_response topics_response;
        struct proto_pulsar_get_schema get_schema;
        struct proto_pulsar_get_schema_response get_schema_response;
        struct proto_pulsar_auth_challenge auth_challenge;
        struct proto_pulsar_auth_response auth_response;
        struct proto_pulsar_ack_response ack_response;
        struct proto_pulsar_get_or_create_schema get_or_create_schema;
        struct proto_pulsar_get_or_create_schema_response get_or_create_schema_response;
        struct proto_pulsar_new_txn new_txn;
        struct proto_pulsar_txn_response txn_response;
        struct proto_pulsar_add_partition_to_txn add_partition_to_txn;
        struct proto_pulsar_add_subscription_to_txn add_subscription_to_txn;
        struct proto_pulsar_end_txn end_txn;
        struct proto_pulsar_end_txn_on_partition end_txn_on_partition;
        struct proto_pulsar_end_txn_on_subscription end_txn_on_subscription;
        struct proto_pulsar_tc_connect tc_connect;
        struct proto_pulsar_tc_connect_response tc_connect_response;
        struct proto_pulsar_watch_topics watch_topics;
        struct proto_pulsar_watch_topics_success watch_topics_success;
        struct proto_pulsar_watch_topics_update watch_topics_update;
        struct proto_pulsar_watch_topics_close watch_topics_close;
        struct proto_pulsar_topic_migrated topic_migrated;
        struct proto_pulsar_layout_lookup layout_lookup;
        struct proto_pulsar_layout_update layout_update;
        struct proto_pulsar_scalable_request scalable_request;
        struct proto_pulsar_scalable_refusal scalable_refusal;
    };
};

const char *proto_pulsar_type_name(enum proto_pulsar_type type);  // "SEND"

enum {
    PROTO_PULSAR_MESSAGE_SIZE_MAX = 5 << 20,     // maxMessageSize, unless configured
    PROTO_PULSAR_MESSAGE_SIZE_LIMIT = 64 << 20,  // the highest maxMessageSize
    PROTO_PULSAR_FRAME_LIMIT = 66 << 20,   // a frame with the largest entry that bookies store
    PROTO_PULSAR_FRAME_PADDING = 10 << 10  // maximum size of a frame beyond maxMessageSize
};

// FRAMES

struct proto_pulsar_frame {
    struct rt_bytes command, entry;  // entry: size 0 if there is none
};
// `packet`: the frame without its total size. RT_EPROTO: the sizes contradict each other.
rt_err proto_pulsar_frame_decode(struct rt_bytes packet, struct proto_pulsar_frame *frame);

// RT_EPROTO: not a valid command. RT_EUNSUPPORTED: an unknown command; its type is set.
rt_err proto_pulsar_command_decode(struct rt_bytes bytes, struct rt_arena *arena,
                                   struct proto_pulsar_command *command);
// Returns type and encoded body, for forwarding a command without decoding it. Errors as above.
rt_err proto_pulsar_command_peek(struct rt_bytes bytes, enum proto_pulsar_type *type,
                                 struct rt_bytes *body);
// Encodes a frame up to its entry. The sizes include `entry_size` bytes, which the caller sends
// afterwards.
void proto_pulsar_command_encode(const struct proto_pulsar_command *command, size_t entry_size,
                                 struct rt_writer *w);

// ENTRIES

struct proto_pulsar_entry {
    bool has_checksum;
    uint32_t checksum;
    struct rt_bytes broker_metadata;  // encoded BrokerEntryMetadata; data NULL: none
    struct rt_bytes message;          // the entry without it, for clients that do not support it
    struct rt_bytes summed;           // the bytes that the checksum covers
    struct rt_bytes metadata, payload;
};
rt_err proto_pulsar_entry_decode(struct rt_bytes bytes, struct proto_pulsar_entry *entry);
// Checks the checksum. Also true if the entry has none.
bool proto_pulsar_entry_is_intact(const struct proto_pulsar_entry *entry);
// Returns the CRC32C of `message` without reading all of it. The entry must have a checksum and be
// intact.
uint32_t proto_pulsar_entry_crc32c(const struct proto_pulsar_entry *entry);
// Encodes the part of an entry before `payload`: checksum and metadata.
void proto_pulsar_entry_encode(const struct proto_pulsar_metadata *metadata,
                               struct rt_bytes payload, struct rt_writer *w);
// Like proto_pulsar_entry_encode(), for metadata that are encoded already.
void proto_pulsar_entry_head_encode(struct rt_bytes metadata, struct rt_bytes payload,
                                    struct rt_writer *w);
// Encodes the magic and the checksum of `summed`, to be sent before an entry that has no checksum.
void proto_pulsar_checksum_encode(struct rt_bytes summed, struct rt_writer *w);

// BATCHES: the uncompressed payload holds the messages one after another. Each has the size of its
// metadata (4 bytes), SingleMessageMetadata, and payload_size bytes of payload. Returns false at
// the end and after an error, which rt_reader_failed reports.
bool proto_pulsar_batch_next(struct rt_reader *r, struct rt_arena *arena,
                             struct proto_pulsar_single_metadata *metadata,
                             struct rt_bytes *payload);

#endif
