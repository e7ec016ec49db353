# Usage: run.sh INSTALLATION PORT [OPTION...]
installation=$1 port=$2
shift 2
exec "$installation/server/bin/redis-server" --bind 127.0.0.1 --port "$port" --save '' --appendonly yes "$@"
