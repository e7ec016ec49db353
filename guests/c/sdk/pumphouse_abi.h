/* The SDK's internal functions, which mostly call the host. Handlers don't use them. */
#ifndef PUMPHOUSE_ABI_H
#define PUMPHOUSE_ABI_H

#include "pumphouse.h"

/* Allocates memory that is freed after the call. */
void *ph_allocate(size_t size);
/* Frees the memory of the last `ph_allocate` immediately. */
void ph_free_newest(void);
_Noreturn void ph_crash(const char *file, int line, const char *cause);
void ph_host_log(ph_level level, const char *text);
ph_response ph_host_fetch(ph_request request);
const char *ph_host_publish(const char *destination, ph_outgoing_message message);
ph_result ph_host_query(const char *statement, size_t count, const char *const *parameters);

#endif
