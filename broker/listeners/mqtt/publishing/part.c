// Publishing as a part of its shard: records, images, and the intents that a replay has found.
#include "broker/listeners/mqtt/publishing/state.h"
#include "broker/service/rpc/remote_wire.h"

// RECORDS

static rt_err intent_apply(struct mqtt_publishing *self, uint64_t number, struct rt_reader *r) {
    uint16_t packet_id = rt_read_be16(r);
    const struct rt_bytes space = broker_sized_read(r), encoded = rt_read_rest(r);
    struct mqtt_message message;
    if (!mqtt_message_decode(encoded, &message) ||
        !(self->shard->is_serving || broker_namespace_is_valid(space)))
        return RT_ECORRUPT;
    struct mqtt_outgoing *outgoing =
        mqtt_outgoing_new(mqtt_publisher_ensure(self->shard, space), encoded.size);
    memcpy(outgoing->message, encoded.data, encoded.size);
    mqtt_intent_attach(outgoing, number);
    outgoing->intent->packet_id = packet_id;
    return RT_OK;
}

// Moves the intent to the end of the table, which thus stays in the order of the sequence ids.
static rt_err binding_apply(struct mqtt_publishing *self, struct mqtt_intent *intent,
                            struct rt_reader *r) {
    uint64_t sequence = rt_read_varint(r);
    const struct rt_bytes topic = broker_sized_read(r);
    int64_t partition = rt_read_signed_varint(r);
    if (!rt_reader_done(r) || partition < -1 || partition > INT32_MAX) return RT_ECORRUPT;
    intent->outgoing->sequence = sequence;
    intent->partition = (int32_t)partition;
    rt_buf_clear(&intent->topic);
    rt_buf_append(&intent->topic, topic);
    if (!intent->hh.next) return RT_OK;
    HASH_DEL(self->intents, intent);
    HASH_ADD(hh, self->intents, number, sizeof(intent->number), intent);
    return RT_OK;
}

static rt_err publishing_apply(void *state, uint8_t type, struct rt_bytes body) {
    struct mqtt_publishing *self = state;
    struct rt_reader r = rt_reader_over(body);
    uint64_t number = rt_read_varint(&r);
    if (type == MQTT_PUBLISHING_EPOCH) {
        if (number & MQTT_MAPPING_BIT)
            mqtt_mappings_apply(self, number);
        else
            self->epoch = number;
        return rt_reader_done(&r) ? RT_OK : RT_ECORRUPT;
    }
    struct mqtt_intent *intent = mqtt_intent_find(self, number);
    if (!intent)
        return type == MQTT_PUBLISHING_INTENT ? intent_apply(self, number, &r) : RT_ECORRUPT;
    if (type == MQTT_PUBLISHING_BINDING) return binding_apply(self, intent, &r);
    if (type != MQTT_PUBLISHING_END || !rt_reader_done(&r)) return RT_ECORRUPT;
    mqtt_outgoing_free(intent->outgoing);
    return RT_OK;
}

static void intent_images_add(struct mqtt_shard *shard, const struct mqtt_intent *intent) {
    const struct mqtt_outgoing *outgoing = intent->outgoing;
    struct rt_writer *w = mqtt_image_begin(shard, MQTT_PART_PUBLISHING, MQTT_PUBLISHING_INTENT);
    rt_write_varint(w, intent->number);
    rt_write_be16(w, intent->packet_id);
    broker_sized_write(w, rt_buf_bytes(&outgoing->publisher->space));
    rt_write_bytes(w, RT_BYTES(outgoing->message, outgoing->size));
    mqtt_record_end(shard);
    if (!intent->topic.size) return;
    mqtt_binding_write(mqtt_image_begin(shard, MQTT_PART_PUBLISHING, MQTT_PUBLISHING_BINDING),
                       outgoing, rt_buf_bytes(&intent->topic), intent->partition);
    mqtt_record_end(shard);
}

// Writes all images in one step, since backpressure limits the number of intents.
static bool publishing_write_images(void *state, bool is_first_step) {
    const struct mqtt_publishing *self = state;
    (void)is_first_step;
    mqtt_mappings_write_images(self);
    rt_write_varint(mqtt_image_begin(self->shard, MQTT_PART_PUBLISHING, MQTT_PUBLISHING_EPOCH),
                    self->epoch);
    mqtt_record_end(self->shard);
    for (const struct mqtt_intent *intent = self->intents; intent; intent = intent->hh.next)
        intent_images_add(self->shard, intent);
    return true;
}

// THE SHARD

static void *publishing_open(struct mqtt_shard *shard) {
    struct mqtt_publishing *self = RT_NEW(struct mqtt_publishing);
    self->shard = shard;
    rt_machine_entropy(rt_loop_machine(shard->loop), &self->secret, sizeof(self->secret));
    self->exchange = broker_topic_exchange_of(shard->shards->service);
    rt_list_init(&self->gated);
    rt_list_init(&self->unproven);
    return self;
}

// An intent that has a partition and sequence id may be stored already. So it is resent with both,
// before any new message. The lines start once the rules are loaded.
static void intent_resume(const struct mqtt_intent *intent) {
    struct mqtt_outgoing *outgoing = intent->outgoing;
    struct mqtt_publisher *publisher = outgoing->publisher;
    const struct rt_bytes topic = rt_buf_bytes(&intent->topic);
    struct mqtt_outlet *outlet = topic.size ? mqtt_outlet_ensure(publisher, topic) : NULL;
    if (!outlet) return rt_list_push_back(&publisher->unrouted, &outgoing->link);
    outgoing->is_resent = true;
    outgoing->hash = (uint32_t)intent->partition;
    mqtt_outgoing_use_topic(outgoing, topic);
    rt_list_push_back(&mqtt_line_ensure(outlet, intent->partition)->numbered, &outgoing->link);
}

static void publishing_start(void *state) {
    const struct mqtt_publishing *self = state;
    for (const struct mqtt_intent *intent = self->intents; intent; intent = intent->hh.next)
        intent_resume(intent);
}

static void on_batch_stored(void *state) {
    struct mqtt_publishing *self = state;
    uint64_t stored = mqtt_shard_stored_batch(self->shard);
    struct mqtt_outgoing *next;
    while ((next = mqtt_outgoing_first(&self->unproven)) != NULL && next->mark <= stored)
        mqtt_outgoing_finish(next, 0);
    for (struct rt_list *node; (node = rt_list_pop_front(&self->gated));)
        mqtt_line_step_later(rt_container_of(node, struct mqtt_line, gated_link));
}

static void publishing_close(void *state) {
    struct mqtt_publishing *self = state;
    struct mqtt_intent *intent, *next;
    mqtt_outgoings_free(&self->unproven);
    HASH_ITER (hh, self->intents, intent, next) {
        // The intents of a replay that has not ended are in no list.
        if (!rt_list_is_linked(&intent->outgoing->link)) mqtt_outgoing_free(intent->outgoing);
    }
    while (self->by_space) mqtt_publisher_free(self->by_space);
    mqtt_mappings_free(self);
    mqtt_route_fini(&self->route);
    mqtt_conversion_fini(&self->conversion);
    rt_free(self);
}

const struct mqtt_part_kind mqtt_part_publishing = {.open = publishing_open,
                                                    .apply = publishing_apply,
                                                    .start = publishing_start,
                                                    .write_images = publishing_write_images,
                                                    .stored = on_batch_stored,
                                                    .close = publishing_close};

// FOR OPERATORS

// Does not report brief failures, as when a topic moves.
static void line_report_if_blocked(const struct mqtt_line *line, mqtt_blocked_fn *visit,
                                   void *context) {
    enum { FAILING_MS = 1000, SILENT_MS = 10000 };
    const struct mqtt_outgoing *oldest = mqtt_outgoing_first(&line->sent);
    struct rt_buf name = {0};
    if (!oldest) oldest = mqtt_outgoing_first(&line->numbered);
    if (!oldest) oldest = mqtt_outgoing_first(&line->waiting);
    if (!oldest) return;
    uint64_t waited_ns = rt_loop_now(line->publishing->shard->loop) - oldest->taken_ns;
    if (waited_ns < (line->hindrance.size ? FAILING_MS : SILENT_MS) * RT_NS_PER_MS) return;
    mqtt_partition_name(&line->outlet->partitions, line->partition, &name);
    visit(context, (const char *)name.data,
          line->hindrance.size
              ? rt_buf_bytes(&line->hindrance)
              : RT_BYTES_LITERAL("No receipt has come. Look at its publish rate and the bookies"));
    rt_buf_fini(&name);
}

static void mapping_report_if_blocked(const struct mqtt_mapping *mapping, struct rt_bytes name,
                                      mqtt_blocked_fn *visit, void *context) {
    struct rt_buf text = {0};
    if (!rt_timer_is_armed(&mapping->timeout)) return;
    rt_buf_append(&text, name);
    rt_buf_append(&text, RT_BYTES("", 1));
    visit(context, (const char *)text.data,
          RT_BYTES_LITERAL("The rules or partitions have changed, and earlier messages are not "
                           "stored or read yet"));
    rt_buf_fini(&text);
}

static void forwarding_report_if_blocked(const struct mqtt_publisher *publisher,
                                         mqtt_blocked_fn *visit, void *context) {
    enum { WAITING_MS = 3000 };
    const struct mqtt_outgoing *oldest = mqtt_outgoing_first(&publisher->forwarded);
    struct rt_buf name = {0};
    if (!oldest ||
        rt_loop_now(publisher->shard->loop) - oldest->taken_ns < WAITING_MS * RT_NS_PER_MS)
        return;
    rt_buf_print(&name, BROKER_TOPIC_EXCHANGE " of %.*s%c", (int)publisher->space.size,
                 (const char *)publisher->space.data, '\0');
    visit(context, (const char *)name.data,
          RT_BYTES_LITERAL("A bound queue is full or unreachable. The broker's log names it"));
    rt_buf_fini(&name);
}

void mqtt_publishing_visit_blocked(const struct mqtt_shard *shard, struct rt_bytes space,
                                   mqtt_blocked_fn *visit, void *context) {
    const struct mqtt_publishing *self = shard->parts[MQTT_PART_PUBLISHING];
    for (const struct mqtt_publisher *at = self->by_space; at; at = at->hh.next) {
        if (space.size && !rt_bytes_equal(space, rt_buf_bytes(&at->space))) continue;
        mapping_report_if_blocked(&at->mapping, rt_buf_bytes(&at->space), visit, context);
        forwarding_report_if_blocked(at, visit, context);
        for (const struct mqtt_outlet *outlet = at->outlets; outlet; outlet = outlet->hh.next) {
            mapping_report_if_blocked(&outlet->mapping, outlet->partitions.name.full, visit,
                                      context);
            for (const struct mqtt_line *line = outlet->lines; line; line = line->hh.next)
                line_report_if_blocked(line, visit, context);
        }
    }
}
