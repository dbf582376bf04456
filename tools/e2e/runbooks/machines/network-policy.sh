# shellcheck shell=bash
# Makes the Kubernetes that runs already enforce network policies.
service kube-router --kubeconfig "$KUBECONFIG" --hostname-override node --service-cluster-ip-range 10.96.0.0/24 \
  --run-router=false --run-service-proxy=false --enable-cni=false
until iptables-save | grep -q KUBE-ROUTER-FORWARD; do sleep 1; done
