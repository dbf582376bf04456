# Refuses a manifest that lowers the number of Engram's nodes, whichever tool applies it. `kubectl scale` still can.
# It needs Kubernetes 1.30, and holds in all namespaces.
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicy
metadata:
  name: engram-scale-guard
spec:
  matchConstraints:
    resourceRules:
      - apiGroups: [apps]
        apiVersions: [v1]
        operations: [UPDATE]
        resources: [statefulsets]
  matchConditions:
    - name: runs-engram
      expression: oldObject.spec.template.spec.containers.exists(container, container.name == 'engram')
  validations:
    - expression: object.spec.replicas >= oldObject.spec.replicas
      message: This would remove nodes that may hold data. Correct `replicas`, or decommission them and use `kubectl scale`.
---
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicyBinding
metadata:
  name: engram-scale-guard
spec:
  policyName: engram-scale-guard
  validationActions: [Deny]
