#include "broker/listeners/pulsar/forwarded_client.h"

#define MARK UINT32_MAX
#define ACCOUNT_MARK (UINT32_MAX - 1)

enum { SIZE_SIZE = 4 };

bool broker_forwarded_client_matches(struct rt_bytes packet) {
    struct rt_reader r = rt_reader_over(packet);
    return rt_read_be32(&r) == MARK;
}

static struct rt_bytes text_read(struct rt_reader *r) {
    uint32_t size = rt_read_be32(r);
    return rt_read_bytes(r, size);
}

rt_err broker_forwarded_client_decode(struct rt_bytes packet,
                                      struct broker_forwarded_client *forwarded_client) {
    struct rt_reader r = rt_reader_over(packet);
    if (rt_read_be32(&r) != MARK) return RT_EPROTO;
    forwarded_client->is_authenticated = rt_read_u8(&r) != 0;
    forwarded_client->has_role = rt_read_u8(&r) != 0;
    forwarded_client->has_proxy = rt_read_u8(&r) != 0;
    forwarded_client->has_role_list = rt_read_u8(&r) != 0;
    forwarded_client->has_proxy_list = rt_read_u8(&r) != 0;
    forwarded_client->takes_entry_metadata = rt_read_u8(&r) != 0;
    forwarded_client->expects_sources = rt_read_u8(&r) != 0;
    forwarded_client->version = (int32_t)rt_read_be32(&r);
    forwarded_client->peer = text_read(&r);
    forwarded_client->network = text_read(&r);
    forwarded_client->certificate = text_read(&r);
    forwarded_client->client = text_read(&r);
    forwarded_client->role = text_read(&r);
    forwarded_client->proxy = text_read(&r);
    forwarded_client->role_list = text_read(&r);
    forwarded_client->proxy_list = text_read(&r);
    return rt_reader_done(&r) ? RT_OK : RT_EPROTO;
}

static void text_write(struct rt_writer *w, struct rt_bytes text) {
    rt_write_be32(w, (uint32_t)text.size);
    rt_write_bytes(w, text);
}

void broker_forwarded_client_encode(const struct broker_forwarded_client *forwarded_client,
                                    struct rt_buf *frame) {
    struct rt_writer w = rt_writer_into(frame);
    rt_buf_clear(frame);
    rt_write_be32(&w, 0);  // the size, known at the end
    rt_write_be32(&w, MARK);
    rt_write_u8(&w, forwarded_client->is_authenticated);
    rt_write_u8(&w, forwarded_client->has_role);
    rt_write_u8(&w, forwarded_client->has_proxy);
    rt_write_u8(&w, forwarded_client->has_role_list);
    rt_write_u8(&w, forwarded_client->has_proxy_list);
    rt_write_u8(&w, forwarded_client->takes_entry_metadata);
    rt_write_u8(&w, forwarded_client->expects_sources);
    rt_write_be32(&w, (uint32_t)forwarded_client->version);
    text_write(&w, forwarded_client->peer);
    text_write(&w, forwarded_client->network);
    text_write(&w, forwarded_client->certificate);
    text_write(&w, forwarded_client->client);
    text_write(&w, forwarded_client->role);
    text_write(&w, forwarded_client->proxy);
    text_write(&w, forwarded_client->role_list);
    text_write(&w, forwarded_client->proxy_list);
    struct rt_writer size = rt_writer_over(frame->data, SIZE_SIZE);
    rt_write_be32(&size, (uint32_t)(frame->size - SIZE_SIZE));
}

void broker_forwarded_account_encode(struct rt_bytes name, struct rt_buf *frame) {
    struct rt_writer w = rt_writer_into(frame);
    rt_buf_clear(frame);
    rt_write_be32(&w, (uint32_t)(SIZE_SIZE + name.size));
    rt_write_be32(&w, ACCOUNT_MARK);
    rt_write_bytes(&w, name);
}

bool broker_forwarded_account_decode(struct rt_bytes packet, struct rt_bytes *name) {
    struct rt_reader r = rt_reader_over(packet);
    if (rt_read_be32(&r) != ACCOUNT_MARK) return false;
    *name = rt_bytes_skip(packet, SIZE_SIZE);
    return true;
}
