// Reports when the certificates that a server uses expire: in its metrics, in its log, and for
// `geminga status`. There is one list for the process; real machine only.
#ifndef GEMINGA_RUNTIME_TLS_TLS_EXPIRY_H
#define GEMINGA_RUNTIME_TLS_TLS_EXPIRY_H

#include "runtime/bytes.h"
#include "runtime/loop.h"

enum { RT_TLS_EXPIRY_NOTICE_DAYS = 30 };

// From now on, the files of every context that is opened are listed.
void rt_tls_expiry_collect(void);
// Called on `loop`. The files are checked for renewal there, also if no handshake uses them.
void rt_tls_expiry_watch(struct rt_loop *loop);
// Called on the same loop. It also ends the collection and empties the list.
void rt_tls_expiry_unwatch(void);

// Appends the earliest expiry as "2027-01-08T15:00:00.000Z FILE", or nothing if no file is listed.
// Callable from any thread.
void rt_tls_first_end_print(struct rt_buf *out);

#endif
