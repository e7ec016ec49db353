#include "pumphouse.h"

/* Checks the library's SQL against a real database. Crashes at the first difference, and otherwise publishes "passed".
 * Leaves the notes "kept" and "kept too". */
ph_outcome probe_sql(void);
