#!/bin/bash
# Records what the `pumphouse` on the search path stores and answers, as a single host and with a
# shared store. tests/e2e/tests/embedded/operate/upgrades.rs continues from there.
#
# Usage: record.sh FOLDER HOST:PORT GUEST. FOLDER is the name of a new folder next to this script.
# The address is that of a new PostgreSQL server that trusts the user postgres. GUEST is the absolute
# path of a current conformance.wasm.
set -euo pipefail

frozen=$(cd "$(dirname "$0")" && pwd)
inputs=$frozen/release-0.1
samples=$frozen/$1
shift
# Fails if the folder exists, so that no sample is ever recorded over.
mkdir "$samples"
work=$(mktemp -d)
trap 'jobs -pr | xargs -r kill; wait; rm -r "$work"' EXIT

address=127.0.0.1:19181
export STORE_URL=postgres://postgres@$1/store LEDGER_URL=postgres://ledger:ledger@$1/ledger
export SECRETS_KEY=the-key-of-the-frozen-samples-only
# Rows must not expire before the tests read them: 2200-01-01, in seconds.
never=7258118400

get() { curl -fsS --noproxy '*' -H "Authorization: Bearer $(cat state/admin.token)" "$address$1"; }

fill() {
    # An empty custom section makes another version.
    for name in a b; do { cat "$inputs/ack.wasm"; printf '\0\2\1%s' $name; } > $name.wasm; done
    pumphouse tenants reset acme
    pumphouse settings set --handler acme/deployed COLOR red
    pumphouse deploy --handler acme/deployed "$inputs/ack.wasm"
    pumphouse deploy --handler acme/deployed a.wasm
    pumphouse settings unset --handler acme/deployed COLOR
    pumphouse rollback --handler acme/deployed
    pumphouse deploy --handler acme/deployed b.wasm --canary 50% --min-time 1s --min-messages 1 &
    while kill -0 $! 2> /dev/null; do pumphouse publish deployed --body canary; sleep 1; done
    pumphouse settings set --handler acme/deployed COLOR blue
    printf 'a frozen secret' | pumphouse secrets set --handler acme/deployed PASSWORD
    pumphouse tokens create acme/ci --role read > "$out/token.txt"

    pumphouse publish orders --header order=1 --body marked
    pumphouse publish orders --header order=2 --key k --content-type text/plain \
        --body '{"do":"reject-until-redriven","text":"on purpose"}'
    pumphouse publish both --body '{"do":"by-role","first":{"do":"log","text":"repeated"},"second":{"do":"sequence","steps":[{"do":"defer","ms":600000},{"do":"log","text":"done"}]}}'
    pumphouse publish both --body '{"do":"by-role","first":{"do":"reject-until-redriven","text":"kept"},"second":{"do":"ack"}}'
    if [ "$kind" = shared ]; then
        pumphouse publish ledger --header order=1 --body '{"do":"publish","to":"events","body":"booked","key":"k","content_type":"text/plain","headers":{"a":"b"}}'
    fi
    fill_plans
    sleep 15

    pumphouse pause orders
    sleep 3
    pumphouse publish orders --key k --header order=1 --body '{"do":"log","text":"repeated"}'
    pumphouse publish orders --key k --header order=3 --body '{"do":"log","text":"done"}'
}

fill_plans() {
    for name in ann bob cy; do pumphouse tenants add $name --plan free; done
    pumphouse deploy --handler ann/deployed "$inputs/ack.wasm"
    printf 'a secret on a plan' | pumphouse secrets set --handler ann/deployed PASSWORD
    pumphouse publish events --header customer=ann --body '{"do":"ack"}'
    sleep 10
    pumphouse pause events@ann
    for _ in 1 2; do
        pumphouse publish events --header customer=ann --key k --body '{"do":"log","text":"waited"}'
    done
    pumphouse tenants erase bob
    pumphouse tenants suspend cy
}

# Leaves out the processor time, which grows whenever a host starts.
record_answers() {
    local letter
    letter=$(get /v1/dead-letters | jq -r '.entries[0].id')
    for path in tokens 'usage?since=2000-01-01&until=2200-01-01' "dead-letters/$letter" queues/{orders,dead}/messages \
        handlers/acme/{deployed/{versions,settings,secrets},first/logs} handlers/ann/deployed/{versions,secrets} \
        tenants/{ann,cy}; do
        get "/v1/$path" | jq "{\"/v1/$path\": .} | del(.[].tenants[]?.cpu_seconds)" |
            jq 'map_values(if has("plan") then {plan, state, backlog, is_paused} else . end)'
    done | jq -s add > "$out/answers.json"
}

# Takes a file, and statements to run first.
dump_sqlite() {
    sqlite3 "state/$1" "$2" "
        SELECT 'PRAGMA application_id = ' || application_id || ';' FROM pragma_application_id;
        SELECT 'PRAGMA user_version = ' || user_version || ';' FROM pragma_user_version;
        SELECT 'PRAGMA journal_mode = WAL;'" .dump > "$out/$(basename "$1").sql"
}

# Takes a name, a URL, and statements to run first.
dump_postgres() {
    psql -q "$2" -c "$3"
    pg_dump --inserts --no-owner "$2" | grep -vE '^(--|\\|SET .*timeout|$)' > "$out/$1.sql"
}

cat > "$samples/plans.toml" << 'END'

[plans.free.handlers]
deployed = {}
events.component = "conformance.wasm"

[subscriptions.events]
source.embedded.queue = "customers"
tenant = "header:customer"
handler = "events"
END

psql -q "postgres://postgres@$1" -c "CREATE USER ledger PASSWORD 'ledger'" \
    -c 'CREATE DATABASE ledger OWNER ledger' -c 'CREATE DATABASE store'

for kind in single shared; do
    out=$samples/$kind
    mkdir -p "$out" "$work/$kind"
    cd "$work/$kind"
    cp "$2" conformance.wasm
    {
        printf '[host]\nadmin.listen = "%s"\nsecrets_key.env = "SECRETS_KEY"\n' $address
        if [ $kind = shared ]; then echo 'store.env = "STORE_URL"'; cat "$inputs/ledger.toml"; fi
        cat "$inputs/common.toml" "$samples/plans.toml"
    } > pumphouse.toml

    pumphouse run &
    host=$!
    sleep 20
    fill
    record_answers
    kill $host
    wait $host

    # The deferred message is due, and the broker has forgotten which messages were published.
    dump_sqlite broker/broker.sqlite 'UPDATE delivery SET until = 0; DELETE FROM recent'
    if [ $kind = single ]; then
        cp -r state/paused "$out"
        dump_sqlite tenants.db ''
        dump_sqlite queues.db ''
        dump_sqlite dead-letters.db "UPDATE entries SET seen_at = $never"
        dump_sqlite state.db "UPDATE marks SET until = ${never}000;
            UPDATE binding_states SET until = ${never}000, due = due * 0"
    else
        dump_postgres ledger "$LEDGER_URL" "UPDATE pumphouse_marks SET expires_at = to_timestamp($never)"
        dump_postgres store "$STORE_URL" "SET search_path = pumphouse;
            UPDATE dead_letters SET seen_at = to_timestamp($never);
            UPDATE keys SET expires_at = to_timestamp($never);
            UPDATE binding_states SET expires_at = to_timestamp($never), due_at = due_at - interval '10 years'"
    fi
done
