# For pods whose first address is IPv6.
apiVersion: kustomize.config.k8s.io/v1beta1
kind: Kustomization
namespace: engram-cluster
resources:
  - ../../base
patches:
  - path: addresses.yaml
