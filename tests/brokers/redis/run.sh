# Usage: run.sh INSTALLATION PORT TLS_PORT
exec "$1/server/bin/redis-server" --bind 127.0.0.1 --port "$2" --save '' \
  --tls-port "$3" --tls-cert-file localhost.pem --tls-key-file localhost.key --tls-auth-clients no
