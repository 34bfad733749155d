// A broker's rounds over the standby records of its cluster. It exchanges each with the other
// cluster every few seconds, so that both learn of a promotion as soon as they can reach each
// other. A cluster without such records has only a watch in the metadata service.
//
// A broker that starts DOUBTS each record that makes its cluster the active one, and refuses
// producers until the other cluster has answered. It needs no answer if the record says that the
// other cluster is away: an operator has said so, or a broker that was active when it fell silent.
// Between the rounds it asks about doubted records every second.
//
// In the active cluster the leader of the brokers raises the record's beat in each round, and has
// the topics loaded that the standby may lack (loading.h).
//
// Loop: the broker's first.
#ifndef GEMINGA_BROKER_HTTP_STANDBY_WATCH_H
#define GEMINGA_BROKER_HTTP_STANDBY_WATCH_H

#include "broker/http/call/admin.h"

struct standby_watch;

struct standby_watch *standby_watch_open(const struct broker_admin_site *site);
void standby_watch_close(struct standby_watch *watch, struct rt_task *closed);

#endif
