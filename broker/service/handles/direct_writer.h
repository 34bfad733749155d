// A direct writer (writer.h) is a single relay, without the client that would resend entries.
// Private to broker/service/handles.
#ifndef GEMINGA_BROKER_SERVICE_HANDLES_DIRECT_WRITER_H
#define GEMINGA_BROKER_SERVICE_HANDLES_DIRECT_WRITER_H

#include "broker/service/handles/writer.h"

struct broker_direct_writer;

// These do what the functions of writer.h say.
struct broker_direct_writer *broker_direct_writer_open(struct broker_service *service,
                                                       const struct broker_handle_user *user,
                                                       const struct broker_writer_options *options,
                                                       struct broker_writer_owner *owner);
void broker_direct_writer_close(struct broker_direct_writer *writer, struct rt_task *closed);
enum broker_handle_status broker_direct_writer_publish(struct broker_direct_writer *writer,
                                                       struct rt_slice entry,
                                                       struct broker_write *write);

#endif
