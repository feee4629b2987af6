# A host that was removed without a reset still has credentials. Without this policy its kubelet would register the Node
# again when the host comes back, and Pods would be scheduled on it.
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicy
metadata:
  name: kubewright-left
spec:
  failurePolicy: Fail
  matchConstraints:
    resourceRules:
    - apiGroups: [""]
      apiVersions: ["v1"]
      operations: ["CREATE"]
      resources: ["nodes"]
  validations:
  - expression: ${expression}
    message: this host left the cluster; "kubewright reset" puts it back as it was found, and the cluster file has it come again
---
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicyBinding
metadata:
  name: kubewright-left
spec:
  policyName: kubewright-left
  validationActions: ["Deny"]
