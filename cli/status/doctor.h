// The checks of `geminga doctor`, one file for each. Warnings are counted, and the last line shows
// their number.
#ifndef GEMINGA_CLI_STATUS_DOCTOR_H
#define GEMINGA_CLI_STATUS_DOCTOR_H

#include "runtime/machine.h"

struct admin_access;

struct doctor {
    struct rt_machine *machine;
    unsigned warnings;
};

void doctor_fact_print(const char *name, const char *format, ...) RT_PRINTF(2, 3);
void doctor_warn(struct doctor *doctor, const char *format, ...) RT_PRINTF(2, 3);

void doctor_host(struct doctor *doctor);
void doctor_disk(struct doctor *doctor, const char *data_dir);
// Blocks until the node has answered. Returns an exit status: not CLI_OK if it was not examined.
int doctor_server(struct doctor *doctor, const struct admin_access *access);

#endif
