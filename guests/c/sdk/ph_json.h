/* Reads JSON objects without allocating memory. */
#ifndef PH_JSON_H
#define PH_JSON_H

#include "pumphouse.h"

typedef enum { PH_JSON_NULL, PH_JSON_BOOL, PH_JSON_NUMBER, PH_JSON_STRING, PH_JSON_ARRAY, PH_JSON_OBJECT } ph_json_kind;

/* A value within a JSON text. */
typedef struct {
    ph_json_kind kind;
    ph_text raw;
} ph_json;

/* Checks that a text is a JSON object. Call this first. */
bool ph_json_is_object(ph_text text);
/* Finds a member of an object by name. Returns false if it doesn't exist. */
bool ph_json_member(ph_text object, const char *name, ph_json *value);
/* Reads a whole number. Returns false if the value isn't one, or is negative. */
bool ph_json_number(const ph_json *value, uint64_t *number);
/* Reads a string into a buffer of `room` bytes, with a zero at the end. Returns false if the value isn't a string or
 * doesn't fit. */
bool ph_json_text(const ph_json *value, char *text, size_t room);

#endif
