# Warns users who create a NetworkPolicy that has no effect. While policies are enforced, these objects stay and accept
# everything. Enforcement can begin in a late round of an apply, whose plan could not have announced a deletion.
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicy
metadata:
  name: kubewright-policy
spec:
  failurePolicy: Ignore
  matchConstraints:
    resourceRules:
    - apiGroups: [networking.k8s.io]
      apiVersions: [v1]
      operations: [CREATE, UPDATE]
      resources: [networkpolicies]
  validations:
  - expression: ${enforced}
    message: >-
      this NetworkPolicy has no effect, because the cluster does not enforce NetworkPolicies; "kubewright status" tells
      its administrator why
---
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicyBinding
metadata:
  name: kubewright-policy
spec:
  policyName: kubewright-policy
  validationActions: [Warn]
