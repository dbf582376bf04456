# shellcheck shell=bash
# Three members of etcd with TLS and users, called etcd-1, etcd-2 and etcd-3. `etcdctl` speaks to them as root.
etcd=/var/lib/etcd
mkdir $etcd
printf '127.0.0.1 localhost\n127.0.1.1 etcd-1\n127.0.1.2 etcd-2\n127.0.1.3 etcd-3\n' >$etcd/hosts
mount --bind $etcd/hosts /etc/hosts
openssl req -x509 -newkey rsa:2048 -nodes -subj /O=etcd -keyout $etcd/key -out $etcd/crt \
  -addext subjectAltName=DNS:etcd-1,DNS:etcd-2,DNS:etcd-3,IP:127.0.1.1,IP:127.0.1.2,IP:127.0.1.3 2>/dev/null
export ETCDCTL_API=3 ETCDCTL_ENDPOINTS=https://etcd-1:2379,https://etcd-2:2379,https://etcd-3:2379 ETCDCTL_CACERT=$etcd/crt

# start_etcd NUMBER...: `crash etcd-1` ends one.
start_etcd() {
  local number
  for number in "$@"; do
    etcd --name "$number" --data-dir "$etcd/$number" --cert-file $etcd/crt --key-file $etcd/key --bcrypt-cost 4 \
      --listen-client-urls "https://127.0.1.$number:2379" --advertise-client-urls "https://etcd-$number:2379" \
      --listen-peer-urls "http://127.0.1.$number:2380" --initial-advertise-peer-urls "http://127.0.1.$number:2380" \
      --initial-cluster 1=http://127.0.1.1:2380,2=http://127.0.1.2:2380,3=http://127.0.1.3:2380 >>"$WORLD/etcd-$number.log" 2>&1 &
    echo $! >"$WORLD/etcd-$number.pid"
    disown
  done
}
start_etcd 1 2 3
until etcdctl user add root:root 2>/dev/null; do sleep 0.5; done
etcdctl user grant-role root root
etcdctl auth enable
export ETCDCTL_USER=root:root
