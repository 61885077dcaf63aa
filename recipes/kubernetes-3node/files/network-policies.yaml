# The pod network does not enforce NetworkPolicy, so the API refuses such objects rather than ignore them.
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicy
metadata: {name: no-network-policies}
spec:
  matchConstraints:
    resourceRules:
      - {apiGroups: [networking.k8s.io], apiVersions: ["*"], operations: [CREATE, UPDATE], resources: [networkpolicies]}
  validations:
    # Removing the finalizer of an older object is an update.
    - expression: has(object.metadata.deletionTimestamp)
      reason: Forbidden
      message: this cluster does not enforce NetworkPolicy, so the object would protect nothing
---
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicyBinding
metadata: {name: no-network-policies}
spec: {policyName: no-network-policies, validationActions: [Deny]}
