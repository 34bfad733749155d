#include "cli/messages/message_print.h"

#include <ctype.h>
#include <stdio.h>
#include <string.h>

#include "cli/messages/message_choice.h"
#include "cli/messages/message_json.h"
#include "runtime/terminal.h"

enum { HEX_COLUMNS = 16 };

static void bytes_print(struct rt_bytes bytes) {
    if (bytes.size) fwrite(bytes.data, 1, bytes.size, stdout);
}

static void hex_print(struct rt_bytes bytes) {
    for (size_t at = 0; at < bytes.size; at += HEX_COLUMNS) {
        printf("%s%08zX ", at ? "\n" : "", at);
        for (size_t i = at; i < at + HEX_COLUMNS; i++) {
            if (i < bytes.size)
                printf("%02X ", bytes.data[i]);
            else
                printf("   ");
        }
        for (size_t i = at; i < at + HEX_COLUMNS && i < bytes.size; i++)
            putchar(isprint(bytes.data[i]) ? bytes.data[i] : '.');
    }
}

static void text_print(const struct client_message *message, bool is_hex) {
    printf("----- got message -----\nkey:[");
    rt_terminal_print_inline(stdout, message->has_key ? message->key : rt_bytes_of("null"));
    printf("], properties:[");
    for (size_t i = 0; i < message->properties_count; i++) {
        if (i) printf(", ");
        rt_terminal_print_inline(stdout, message->properties[i].key);
        putchar('=');
        rt_terminal_print_inline(stdout, message->properties[i].value);
    }
    printf("], content:");
    if (message->is_null)
        printf("null");
    else if (is_hex)
        hex_print(message->data);
    else
        bytes_print(message->data);
    putchar('\n');
}

static void json_print(const struct client_message *message) {
    struct rt_buf line = {0};
    message_json_encode(message, message_offset(message), &line);
    bytes_print(rt_buf_bytes(&line));
    putchar('\n');
    rt_buf_fini(&line);
}

void message_print(const struct client_message *message, enum message_form form) {
    if (form == MESSAGE_JSON)
        json_print(message);
    else
        text_print(message, form == MESSAGE_HEX);
}

bool message_id_parse(const char *text, struct client_id *id) {
    char *end;
    if (strcmp(text, "latest") == 0 || strcmp(text, "earliest") == 0) {
        *id = text[0] == 'l' ? CLIENT_LATEST : CLIENT_EARLIEST;
        return true;
    }
    *id = (struct client_id){.partition = -1, .batch_index = -1};
    id->ledger = strtoll(text, &end, 10);
    if (end == text || *end != ':' || id->ledger < 0) return false;
    text = end + 1;
    id->entry = strtoll(text, &end, 10);
    if (end == text || id->entry < 0) return false;
    if (*end == ':') {
        text = end + 1;
        long long index = strtoll(text, &end, 10);
        if (end == text || index < 0 || index > INT32_MAX) return false;
        id->batch_index = (int32_t)index;
    }
    return *end == '\0';
}
