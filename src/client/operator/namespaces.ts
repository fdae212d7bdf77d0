// The Namespaces of an operator's manifests. `kubectl delete` of the manifests would delete them
// with all that they hold, so a policy keeps those that are not the operator's alone.
import type { KubeObject } from "../../api/object.ts";
import { clusterNameOf, type Identity } from "./layout.ts";

const BUILT_IN: readonly string[] = ["default", "kube-node-lease", "kube-public", "kube-system"];

/** CEL. The manifests label a Namespace, which leaves a later entry in one that has existed. */
const IS_UNTOUCHED =
  "oldObject.metadata.?managedFields.orValue([]).filter(e, !has(e.subresource)).map(e, timestamp(e.time) <= timestamp(oldObject.metadata.creationTimestamp)) == [true]";

/** @param watched the namespaces that the operators are restricted to */
export function namespacesOf(identity: Identity, watched: readonly string[]): KubeObject[] {
  const names = [...new Set([identity.namespace, ...watched])].filter(
    (name) => !BUILT_IN.includes(name),
  );
  return names.map((name) => ({ apiVersion: "v1", kind: "Namespace", metadata: { name } }));
}

export function namespacePolicyOf(identity: Identity, namespaces: readonly KubeObject[]): object[] {
  if (namespaces.length === 0) return [];
  const apiVersion = "admissionregistration.k8s.io/v1";
  const metadata = { name: clusterNameOf(identity) };
  const resourceRules = [
    {
      apiGroups: [""],
      apiVersions: ["v1"],
      operations: ["DELETE"],
      resources: ["namespaces"],
      resourceNames: namespaces.map((each) => each.metadata.name),
    },
  ];
  const validations = [
    {
      expression: `oldObject.metadata.name == '${identity.namespace}' && ${IS_UNTOUCHED}`,
      message: `this namespace is kept, because it may hold more than ${identity.name}: to delete it, first delete that operator's manifests`,
      reason: "Forbidden",
    },
  ];
  return [
    {
      apiVersion,
      kind: "ValidatingAdmissionPolicy",
      metadata,
      spec: { failurePolicy: "Fail", matchConstraints: { resourceRules }, validations },
    },
    {
      apiVersion,
      kind: "ValidatingAdmissionPolicyBinding",
      metadata,
      spec: { policyName: metadata.name, validationActions: ["Deny"] },
    },
  ];
}
