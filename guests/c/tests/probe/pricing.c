#include "pricing.h"

const char *price(unsigned quantity, uint64_t *cents) {
    ph_response response = ph_fetch((ph_request){
        .url = ph_format("%s?quantity=%u", ph_setting("pricing_url"), quantity),
        .headers = {{"authorization", ph_format("Bearer %s", ph_secret("pricing"))}},
    });
    if (response.error != NULL) return response.error;
    ph_log(PH_INFO, "the pricing service answered");
    if (response.status != 200) return ph_format("the service answered with status %d", response.status);
    ph_json value;
    bool found = ph_json_member(response.body, "cents", &value) && ph_json_number(&value, cents);
    return found ? NULL : "the response has no price";
}
