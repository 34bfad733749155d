#include "client/chunk_assembly.h"

void client_chunk_assembly_init(struct client_chunk_assembly *assembly) {
    *assembly = (struct client_chunk_assembly){.incomplete_count = 0};
    rt_list_init(&assembly->incomplete);
    rt_list_init(&assembly->complete);
}

void client_chunk_assembly_forget(struct client_chunked_message *message) {
    rt_list_remove(&message->link);
    rt_buf_fini(&message->uuid);
    rt_buf_fini(&message->body);
    rt_free(message->chunks);
    rt_free(message);
}

void client_chunk_assembly_forget_up_to(struct client_chunk_assembly *assembly,
                                        const struct client_id *id) {
    rt_list_each_safe (node, &assembly->complete) {
        struct client_chunked_message *message =
            rt_container_of(node, struct client_chunked_message, link);
        if (client_id_compare(&message->chunks[message->next - 1], id) > 0) return;
        client_chunk_assembly_forget(message);
    }
}

static void message_drop(struct client_chunk_assembly *assembly,
                         struct client_chunked_message *message) {
    assembly->incomplete_count--;
    assembly->has_dropped = true;
    client_chunk_assembly_forget(message);
}

void client_chunk_assembly_clear(struct client_chunk_assembly *assembly) {
    rt_list_splice(&assembly->complete, &assembly->incomplete);
    assembly->has_dropped |= assembly->incomplete_count > 0;
    assembly->has_newest = false;
    assembly->incomplete_count = 0;
    while (!rt_list_is_empty(&assembly->complete))
        client_chunk_assembly_forget(
            rt_container_of(assembly->complete.next, struct client_chunked_message, link));
}

static struct client_chunked_message *message_find(struct client_chunk_assembly *assembly,
                                                   struct rt_bytes uuid) {
    rt_list_each (node, &assembly->incomplete) {
        struct client_chunked_message *message =
            rt_container_of(node, struct client_chunked_message, link);
        if (rt_bytes_equal(rt_buf_bytes(&message->uuid), uuid)) return message;
    }
    return NULL;
}

static struct client_chunked_message *message_new(struct client_chunk_assembly *assembly,
                                                  const struct proto_pulsar_metadata *metadata) {
    struct client_chunked_message *message = RT_NEW(struct client_chunked_message);
    message->count = metadata->num_chunks_from_msg;
    message->published_ms = metadata->publish_time;
    rt_buf_append(&message->uuid, metadata->uuid);
    if (assembly->incomplete_count == CLIENT_INCOMPLETE_MAX)
        message_drop(assembly, rt_container_of(assembly->incomplete.next,
                                               struct client_chunked_message, link));
    assembly->incomplete_count++;
    rt_list_push_back(&assembly->incomplete, &message->link);
    return message;
}

// Memory grows with the received chunks, not with the announced number of chunks.
static void chunk_add(struct client_chunked_message *message, struct rt_bytes payload,
                      const struct client_id *id) {
    if (message->next == message->chunks_room) {
        message->chunks_room = message->chunks_room ? 2 * message->chunks_room : 8;
        message->chunks =
            rt_realloc(message->chunks, (size_t)message->chunks_room * sizeof(message->chunks[0]));
    }
    message->chunks[message->next++] = *id;
    rt_buf_append(&message->body, payload);
}

static bool has_chunk_at(const struct client_chunked_message *message, const struct client_id *id) {
    for (int32_t i = 0; i < message->next; i++) {
        if (message->chunks[i].ledger == id->ledger && message->chunks[i].entry == id->entry)
            return true;
    }
    return false;
}

struct client_chunked_message *client_chunk_assembly_add(
    struct client_chunk_assembly *assembly, const struct proto_pulsar_metadata *metadata,
    struct rt_bytes payload, const struct client_id *id, bool *is_spare) {
    struct client_chunked_message *message = message_find(assembly, metadata->uuid);
    // A producer that restarts under the same name reuses the uuid of the message that it broke
    // off.
    if (message && !metadata->chunk_id && metadata->publish_time != message->published_ms) {
        assembly->incomplete_count--;
        client_chunk_assembly_forget(message);
        message = NULL;
    }
    bool is_known = message && metadata->chunk_id < message->next;
    assembly->newest = *id;
    assembly->has_newest = true;
    *is_spare = is_known && !has_chunk_at(message, id);
    if (is_known) return NULL;
    bool is_last = metadata->chunk_id == metadata->num_chunks_from_msg - 1;
    if (!message && metadata->chunk_id != 0) {  // its first chunks were dropped, or never received
        assembly->lost_count += is_last && assembly->has_dropped;
        return NULL;
    }
    if (!message) message = message_new(assembly, metadata);
    bool is_next = metadata->chunk_id == message->next && message->next < message->count;
    if (!is_next || message->body.size + payload.size > CLIENT_BODY_MAX) {
        message_drop(assembly, message);
        assembly->lost_count += is_last;
        return NULL;
    }
    chunk_add(message, payload, id);
    if (message->next < message->count) return NULL;
    assembly->incomplete_count--;
    rt_list_remove(&message->link);
    rt_list_push_back(&assembly->complete, &message->link);
    return message;
}

size_t client_chunk_assembly_bytes(const struct client_chunk_assembly *assembly) {
    size_t bytes = 0;
    rt_list_each (node, &assembly->incomplete) {
        const struct client_chunked_message *message =
            rt_container_of(node, struct client_chunked_message, link);
        bytes += message->body.size + message->uuid.size +
                 (size_t)message->chunks_room * sizeof(message->chunks[0]);
    }
    return bytes;
}

struct client_chunked_message *client_chunk_assembly_find(struct client_chunk_assembly *assembly,
                                                          const struct client_id *id) {
    rt_list_each (node, &assembly->complete) {
        struct client_chunked_message *message =
            rt_container_of(node, struct client_chunked_message, link);
        const struct client_id *last = &message->chunks[message->next - 1];
        if (last->ledger == id->ledger && last->entry == id->entry) return message;
    }
    return NULL;
}
