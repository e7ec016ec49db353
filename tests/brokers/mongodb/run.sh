# Usage: run.sh INSTALLATION PORT
exec "$1/server/bin/mongod" --dbpath . --bind_ip 127.0.0.1 --port "$2" --nounixsocket --wiredTigerCacheSizeGB 0.25
