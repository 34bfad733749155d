#include "broker/cluster/unit_table/channel.h"

#include "broker/cluster/unit_table/topic_reader.h"
#include "broker/cluster/unit_table/topic_writer.h"
#include "broker/names/topic.h"

struct broker_unit_channel {
    struct broker_unit_log log;
    struct topic_reader_owner owner;
    struct broker_units *units;
    struct topic_writer *writer;
    struct topic_reader *reader;
    struct rt_task step, *closed;
};

static void row_append(struct broker_unit_log *log, const char *name, struct rt_bytes value) {
    const struct broker_unit_channel *channel =
        rt_container_of(log, struct broker_unit_channel, log);
    topic_writer_send(channel->writer, name, value);
}

static struct broker_units *units_of(struct topic_reader_owner *owner) {
    return rt_container_of(owner, struct broker_unit_channel, owner)->units;
}

static void on_reading_began(struct topic_reader_owner *owner) {
    broker_units_reload_begin(units_of(owner));
}

static void on_message(struct topic_reader_owner *owner, const char *key, struct rt_bytes value) {
    broker_units_apply(units_of(owner), key, value);
}

static void on_caught_up(struct topic_reader_owner *owner) {
    broker_units_reload_end(units_of(owner));
}

struct broker_unit_channel *broker_unit_channel_open(struct client *client,
                                                     struct broker_units *units) {
    struct broker_unit_channel *channel = RT_NEW(struct broker_unit_channel);
    channel->log.append = row_append;
    channel->owner = (struct topic_reader_owner){on_reading_began, on_message, on_caught_up};
    channel->units = units;
    units->log = &channel->log;
    channel->writer = topic_writer_open(units->loop, client, BROKER_CHANGES_TOPIC);
    channel->reader = topic_reader_open(units->loop, client, BROKER_CHANGES_TOPIC, &channel->owner);
    return channel;
}

static void on_reader_closed(struct rt_task *task) {
    struct broker_unit_channel *channel = rt_container_of(task, struct broker_unit_channel, step);
    rt_defer(channel->units->loop, channel->closed);
    rt_free(channel);
}

static void on_writer_closed(struct rt_task *task) {
    struct broker_unit_channel *channel = rt_container_of(task, struct broker_unit_channel, step);
    rt_task_init(&channel->step, on_reader_closed, "broker.unit_channel");
    topic_reader_close(channel->reader, &channel->step);
}

void broker_unit_channel_close(struct broker_unit_channel *channel, struct rt_task *closed) {
    channel->closed = closed;
    channel->units->log = NULL;
    rt_task_init(&channel->step, on_writer_closed, "broker.unit_channel");
    topic_writer_close(channel->writer, &channel->step);
}
