// Admission policies that pause the operator at a chosen step, so that a test does not race it.

/** A policy and its binding, which reject the requests that match `rule` unless the CEL expression is true. */
export function admissionPolicy(name: string, rule: object, expression: string): readonly object[] {
  const common = { apiVersion: "admissionregistration.k8s.io/v1", metadata: { name } };
  const validations = [{ expression, message: "the test holds this step" }];
  return [
    {
      ...common,
      kind: "ValidatingAdmissionPolicy",
      spec: { matchConstraints: { resourceRules: [rule] }, validations },
    },
    {
      ...common,
      kind: "ValidatingAdmissionPolicyBinding",
      spec: { policyName: name, validationActions: ["Deny"] },
    },
  ];
}
