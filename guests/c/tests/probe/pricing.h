/* An example that calls an HTTP service with a secret. */
#include "ph_json.h"

/* Stores the price in `cents` and returns NULL, or returns an error. */
const char *price(unsigned quantity, uint64_t *cents);
