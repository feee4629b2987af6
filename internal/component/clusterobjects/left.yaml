# A removed host, or anyone who copied its key, still has a valid certificate. Without this policy it could register the
# Node again and receive Pods, and renew the certificate forever.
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
    - apiGroups: ["certificates.k8s.io"]
      apiVersions: ["*"]
      operations: ["CREATE"]
      resources: ["certificatesigningrequests"]
  variables:
  - name: node
    expression: >-
      request.resource.resource == 'nodes' ? string(object.metadata.name) :
      request.userInfo.username.startsWith('system:node:') ? request.userInfo.username.substring(size('system:node:')) :
      ''
  validations: ${validations}
---
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicyBinding
metadata:
  name: kubewright-left
spec:
  policyName: kubewright-left
  validationActions: ["Deny"]
