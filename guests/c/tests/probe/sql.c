#include "sql.h"

#include <assert.h>
#include <string.h>

static bool is(const char *value, const char *expected) { return ph_is(ph_text_of(value), expected); }

static void check_values(void) {
    const char *odd = " '\"\\\n漢";
    ph_result result = ph_query("VALUES ($1::text, $2::bigint + 1), ($3, $4)", odd, "9223372036854775806", "", NULL);
    assert(result.error == NULL && result.row_count == 2 && result.column_count == 2);
    assert(is(ph_value(&result, 0, "column1"), odd));
    assert(is(ph_value(&result, 0, "column2"), "9223372036854775807"));
    assert(is(ph_value(&result, 1, "column1"), ""));
    assert(ph_value(&result, 1, "column2") == NULL);
    assert(is(result.values[2], ""));

    assert(is(ph_query("SELECT $1", "\xff").sqlstate, "22021"));
}

static ph_result insert(const char *note) { return ph_query("INSERT INTO notes VALUES ($1)", note); }

static void check_savepoints(void) {
    assert(insert("kept").affected_rows == 1);
    assert(ph_query("SAVEPOINT attempt").error == NULL);
    assert(insert("undone").error == NULL);

    ph_result duplicate = insert("kept");
    assert(is(duplicate.sqlstate, "23505") && is(duplicate.constraint, "notes_pkey") && duplicate.hint == NULL);
    assert(strstr(duplicate.error, "duplicate key") != NULL && strstr(duplicate.detail, "(kept)") != NULL);

    assert(ph_query("ROLLBACK TO SAVEPOINT attempt").error == NULL);
    assert(insert("kept too").error == NULL);
}

ph_outcome probe_sql(void) {
    check_values();
    check_savepoints();
    const char *error = ph_publish("results", (ph_outgoing_message){.body = ph_text_of("passed")});
    return error != NULL ? ph_fail("%s", error) : ph_ack();
}
