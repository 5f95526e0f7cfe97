#!/bin/sh
# Stands at the path of Bitnami's healthcheck.sh. It asks the first advertised URL, with the member's own credentials.
urls=${ETCD_ADVERTISE_CLIENT_URLS:-http://127.0.0.1:2379}
export ETCDCTL_ENDPOINTS="${urls%%,*}"
password=$ETCD_ROOT_PASSWORD
if [ -n "$ETCD_ROOT_PASSWORD_FILE" ]; then password=$(etcdlike read-text -- "$ETCD_ROOT_PASSWORD_FILE") || exit 1; fi
if [ -n "$password" ]; then export ETCDCTL_USER=root ETCDCTL_PASSWORD="$password"; fi
if [ -n "$ETCD_CERT_FILE" ]; then export ETCDCTL_CERT="$ETCD_CERT_FILE" ETCDCTL_KEY="$ETCD_KEY_FILE"; fi
# Without a CA, as with ETCD_AUTO_TLS, nothing can verify the member's certificate.
case "$ETCD_TRUSTED_CA_FILE:$ETCDCTL_ENDPOINTS" in
  *:http://*) unset ETCDCTL_CERT ETCDCTL_KEY ;;
  :*) export ETCDCTL_INSECURE_SKIP_TLS_VERIFY=true ;;
  *) export ETCDCTL_CACERT="$ETCD_TRUSTED_CA_FILE" ;;
esac
exec etcdctl endpoint health
