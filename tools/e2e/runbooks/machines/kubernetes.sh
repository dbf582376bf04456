# shellcheck shell=bash
# Kubernetes on one node, from its own programs: API server, controllers, scheduler, kubelet with containerd, kube-proxy and
# CoreDNS. kind would pull images, and this machine has no network.
k8s=/var/lib/k8s
node_ip=10.240.0.1
mount -t tmpfs tmpfs /run
mount -t tmpfs tmpfs /var/log
mount --make-rshared /
mkdir -p $k8s/cni $k8s/volumes
# The kubelet insists on these settings, which belong to the real machine. It sees them, and can change none.
for directory in /proc/sys/vm /proc/sys/kernel; do mount --bind -o ro "$directory" "$directory"; done
for setting in vm/overcommit_memory=1 kernel/panic=10 kernel/panic_on_oops=1; do
  echo "${setting#*=}" >"$k8s/${setting#*/}"
  mount --bind "$k8s/${setting#*/}" "/proc/sys/${setting%=*}"
done
ip link add node type bridge
ip address add $node_ip/24 dev node
ip link set node up
ip route add default dev node

service() {
  { "$@" >"$WORLD/$1.log" 2>&1 || tail -n 1 "$WORLD/$1.log"; } &
  disown
}

openssl req -x509 -newkey rsa:2048 -nodes -subj /CN=kubernetes -keyout $k8s/key -out $k8s/crt \
  -addext "subjectAltName=IP:$node_ip,IP:10.96.0.1,DNS:kubernetes.default.svc" 2>/dev/null
echo 'runbooks,admin,admin,system:masters' >$k8s/tokens
export KUBECONFIG=$k8s/kubeconfig
cat >$KUBECONFIG <<END
{ apiVersion: v1, kind: Config, current-context: kind-engram-test,
  clusters: [{ name: here, cluster: { server: "https://$node_ip:6443", certificate-authority: $k8s/crt } }],
  users: [{ name: admin, user: { token: runbooks } }],
  contexts: [{ name: kind-engram-test, context: { cluster: here, user: admin } }] }
END

service etcd --data-dir $k8s/etcd
service kube-apiserver --etcd-servers http://127.0.0.1:2379 --advertise-address $node_ip --service-cluster-ip-range 10.96.0.0/24 \
  --tls-cert-file $k8s/crt --tls-private-key-file $k8s/key --token-auth-file $k8s/tokens --authorization-mode RBAC \
  --service-account-key-file $k8s/key --service-account-signing-key-file $k8s/key --service-account-issuer https://kubernetes.default.svc \
  --kubelet-preferred-address-types InternalIP --watch-cache=false

cat >$k8s/cni/bridge.conflist <<END
{ "cniVersion": "1.0.0", "name": "pods", "plugins": [{ "type": "bridge", "bridge": "pods", "isDefaultGateway": true, "hairpinMode": true,
  "ipam": { "type": "host-local", "subnet": "10.244.0.0/24" } }] }
END
cat >$k8s/containerd.toml <<END
version = 2
[plugins."io.containerd.grpc.v1.cri"]
sandbox_image = "engram-runbooks/pause"
restrict_oom_score_adj = true
cni = { bin_dir = "/usr/lib/cni", conf_dir = "$k8s/cni" }
[plugins."io.containerd.internal.v1.opt"]
path = "$k8s/opt"
END
service containerd --config $k8s/containerd.toml
until ctr version >/dev/null 2>&1; do sleep 0.5; done
ctr -n k8s.io images import "$WORLD/images.tar"
ctr -n k8s.io images tag docker.io/engram-runbooks/engram:latest localhost/engram:latest
until kubectl get --raw /readyz >/dev/null 2>&1; do sleep 1; done

cat >$k8s/kubelet.yaml <<END
---
{ apiVersion: kubelet.config.k8s.io/v1beta1, kind: KubeletConfiguration, clusterDNS: [$node_ip], clusterDomain: cluster.local, resolvConf: "",
  authentication: { anonymous: { enabled: true }, webhook: { enabled: false } }, authorization: { mode: AlwaysAllow },
  cgroupRoot: /${WORLD##*/}, failSwapOn: false, failCgroupV1: false, volumePluginDir: $k8s/plugins }
END
for directory in /sys/fs/cgroup /sys/fs/cgroup/*; do
  if mountpoint -q "$directory" && [ -e "$directory/cgroup.procs" ]; then mkdir -p "$directory/${WORLD##*/}"; fi
done
service kubelet --kubeconfig $KUBECONFIG --config $k8s/kubelet.yaml --hostname-override node --node-ip $node_ip
service kube-controller-manager --kubeconfig $KUBECONFIG --leader-elect=false --root-ca-file $k8s/crt \
  --service-account-private-key-file $k8s/key --flex-volume-plugin-dir $k8s/plugins
service kube-scheduler --kubeconfig $KUBECONFIG --leader-elect=false
service kube-proxy --kubeconfig $KUBECONFIG --hostname-override node --cluster-cidr 10.244.0.0/24 --conntrack-max-per-core 0
cat >$k8s/Corefile <<END
. {
  bind $node_ip
  kubernetes cluster.local {
    kubeconfig $KUBECONFIG kind-engram-test
  }
}
END
service coredns -conf $k8s/Corefile

# Volumes for all claims of a page. None is used twice.
{
  echo '{ apiVersion: storage.k8s.io/v1, kind: StorageClass, provisioner: kubernetes.io/no-provisioner,
    metadata: { name: local, annotations: { storageclass.kubernetes.io/is-default-class: "true" } } }'
  for number in {1..24}; do
    mkdir "$k8s/volumes/$number"
    echo "---
    { apiVersion: v1, kind: PersistentVolume, metadata: { name: volume-$number }, spec: { storageClassName: local,
      capacity: { storage: 10Gi }, accessModes: [ReadWriteOnce], local: { path: $k8s/volumes/$number },
      nodeAffinity: { required: { nodeSelectorTerms: [{ matchExpressions: [{ key: kubernetes.io/hostname, operator: Exists }] }] } } } }"
  done
} | sed '1i---' | kubectl create --filename -
until kubectl wait --for=condition=ready node/node >/dev/null 2>&1; do sleep 1; done

# The port that kind-cluster.yaml maps.
service socat TCP-LISTEN:7432,bind=127.0.0.1,fork,reuseaddr TCP:$node_ip:30432
