// Opens, feeds and closes the audit log (audit.h). Private to broker/auth.
#ifndef GEMINGA_BROKER_AUTH_AUDIT_LOG_H
#define GEMINGA_BROKER_AUTH_AUDIT_LOG_H

#include "broker/auth/audit.h"
#include "broker/config/config.h"
#include "runtime/machine.h"

struct audit_log;

// `*log` stays NULL if the configuration asks for no audit log. Creates no file.
rt_err audit_log_open(struct rt_machine *machine, const struct broker_config *config,
                      struct audit_log **log, struct rt_why *why);
void audit_log_add(struct audit_log *log, const struct broker_audit_event *event);
// Returns a task for the first loop, which writes what is left and then defers `stopped`. Later
// events are ignored.
struct rt_task *audit_log_stop_task(struct audit_log *log, struct rt_task *stopped);
void audit_log_close(struct audit_log *log);

#endif
