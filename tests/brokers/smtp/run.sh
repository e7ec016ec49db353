# Usage: run.sh INSTALLATION PORT
export PYTHONPATH="$1/packages"
exec python3 -u -m aiosmtpd --nosetuid --listen "127.0.0.1:$2" \
  --tlscert localhost.pem --tlskey localhost.key --no-requiretls
