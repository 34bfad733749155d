#include "cli/bookie/entry_print.h"

#include <inttypes.h>

#include "proto/bookkeeper/ledger_entry.h"
#include "runtime/json/base64_text.h"

enum { LINE = 16 };

static void hex_line(struct rt_bytes bytes, size_t at, struct rt_buf *out) {
    rt_buf_print(out, "  %08zx ", at);
    for (size_t i = 0; i < LINE; i++) {
        if (at + i < bytes.size)
            rt_buf_print(out, " %02x", bytes.data[at + i]);
        else
            rt_buf_print(out, "   ");
    }
    rt_buf_print(out, "  |");
    for (size_t i = at; i < bytes.size && i < at + LINE; i++) {
        uint8_t c = bytes.data[i];
        rt_buf_print(out, "%c", c >= ' ' && c < 0x7f ? c : '.');
    }
    rt_buf_print(out, "|\n");
}

void entry_print_hex(struct rt_bytes bytes, struct rt_buf *out) {
    for (size_t at = 0; at < bytes.size; at += LINE) hex_line(bytes, at, out);
}

static bool entry_header_read(struct rt_bytes entry, struct proto_entry *head) {
    struct rt_reader r = rt_reader_over(entry);
    head->ledger = (int64_t)rt_read_be64(&r);
    head->entry = (int64_t)rt_read_be64(&r);
    head->lac = (int64_t)rt_read_be64(&r);
    head->length = (int64_t)rt_read_be64(&r);
    return !rt_reader_failed(&r);
}

void entry_print_text(struct rt_bytes entry, struct rt_buf *out) {
    struct proto_entry head;
    if (!entry_header_read(entry, &head)) return entry_print_hex(entry, out);
    rt_buf_print(out,
                 "ledger=%" PRId64 " entry=%" PRId64 " lac=%" PRId64 " length=%" PRId64
                 " stored_bytes=%zu\n",
                 head.ledger, head.entry, head.lac, head.length, entry.size);
    entry_print_hex(rt_bytes_skip(entry, PROTO_ENTRY_HEAD), out);
}

void entry_print_json(struct rt_bytes entry, json_t *json) {
    struct proto_entry head;
    if (entry_header_read(entry, &head)) {
        rt_json_set_number(json, "ledgerId", head.ledger);
        rt_json_set_number(json, "entryId", head.entry);
        rt_json_set_number(json, "lastAddConfirmed", head.lac);
        rt_json_set_number(json, "length", head.length);
    }
    rt_json_set_number(json, "storedBytes", (int64_t)entry.size);
    json_object_set_new(json, "entry", rt_json_base64(entry));
}
