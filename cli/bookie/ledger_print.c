#include "cli/bookie/ledger_print.h"

#include <inttypes.h>
#include <stdio.h>

const char *ledger_state_name(enum proto_ledger_state state) {
    switch (state) {
    case PROTO_LEDGER_OPEN: return "OPEN";
    case PROTO_LEDGER_IN_RECOVERY: return "IN_RECOVERY";
    case PROTO_LEDGER_CLOSED: return "CLOSED";
    }
    return "UNKNOWN";
}

// TEXT

static void custom_metadata_print(const struct proto_ledger_custom *custom, struct rt_buf *out) {
    rt_buf_print(out, "custom          ");
    rt_buf_append(out, custom->key);
    rt_buf_print(out, "=");
    for (size_t i = 0; i < custom->value.size; i++) {
        uint8_t c = custom->value.data[i];
        rt_buf_print(out, c >= ' ' && c < 0x7f ? "%c" : "\\x%02x", c);
    }
    rt_buf_print(out, "\n");
}

void ledger_print_text(int64_t ledger, const struct proto_ledger_metadata *metadata,
                       struct rt_buf *out) {
    rt_buf_print(out, "ledger          %" PRId64 "\nstate           %s\n", ledger,
                 ledger_state_name(metadata->state));
    if (metadata->state == PROTO_LEDGER_CLOSED)
        rt_buf_print(out, "last entry      %" PRId64 "\nlength          %" PRId64 "\n",
                     metadata->last_entry, metadata->length);
    rt_buf_print(out, "ensemble        %u\nwrite quorum    %u\nack quorum      %u\n",
                 metadata->ensemble_size, metadata->write_quorum, metadata->ack_quorum);
    if (metadata->has_password)
        rt_buf_print(out, "digest          %s\n", proto_digest_name(metadata->digest));
    if (metadata->has_ctime) rt_buf_print(out, "created (ms)    %" PRId64 "\n", metadata->ctime_ms);
    rt_buf_print(out, "format version  %d\n", metadata->version);
    for (size_t i = 0; i < metadata->custom_count; i++)
        custom_metadata_print(&metadata->custom[i], out);
    for (size_t i = 0; i < metadata->segment_count; i++) {
        rt_buf_print(out, "from entry %-4" PRId64, metadata->segments[i].first_entry);
        for (uint32_t k = 0; k < metadata->ensemble_size; k++) {
            rt_buf_print(out, " ");
            rt_buf_append(out, metadata->segments[i].bookies[k]);
        }
        rt_buf_print(out, "\n");
    }
}

// JSON

static void segments_print(json_t *json, const struct proto_ledger_metadata *metadata) {
    json_t *inner = rt_json_set(json, RT_BYTES_LITERAL("ensembles"), json_object());
    for (size_t i = 0; i < metadata->segment_count; i++) {
        char first[24];
        const struct proto_zk_strings bookies = {.items = metadata->segments[i].bookies,
                                                 .count = metadata->ensemble_size};
        snprintf(first, sizeof(first), "%" PRId64, metadata->segments[i].first_entry);
        zk_json_names(inner, first, &bookies);
    }
}

static void custom_metadata_add_to_json(json_t *json,
                                        const struct proto_ledger_metadata *metadata) {
    json_t *inner = rt_json_set(json, RT_BYTES_LITERAL("customMetadata"), json_object());
    for (size_t i = 0; i < metadata->custom_count; i++)
        zk_json_pair(inner, metadata->custom[i].key, metadata->custom[i].value);
}

void ledger_print_json(int64_t ledger, const struct proto_ledger_metadata *metadata, json_t *json) {
    rt_json_set_number(json, "ledgerId", ledger);
    rt_json_set_text(json, "state", rt_bytes_of(ledger_state_name(metadata->state)));
    rt_json_set_number(json, "lastEntryId", metadata->last_entry);
    rt_json_set_number(json, "length", metadata->length);
    rt_json_set_number(json, "ensembleSize", metadata->ensemble_size);
    rt_json_set_number(json, "writeQuorumSize", metadata->write_quorum);
    rt_json_set_number(json, "ackQuorumSize", metadata->ack_quorum);
    if (metadata->has_password)
        rt_json_set_text(json, "digestType", rt_bytes_of(proto_digest_name(metadata->digest)));
    if (metadata->has_ctime) rt_json_set_number(json, "ctime", metadata->ctime_ms);
    rt_json_set_number(json, "metadataFormatVersion", metadata->version);
    custom_metadata_add_to_json(json, metadata);
    segments_print(json, metadata);
}
