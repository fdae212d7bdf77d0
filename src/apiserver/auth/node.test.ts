// Tests what a kubelet may read and write, given its node's pods. The expected decisions are those
// of upstream's authorizer.

import { expect, test } from "bun:test";
import type * as core from "../../api/gen/core/v1.ts";
import { fieldRequirements } from "../../api/rules/selectors.ts";
import { defaultGates } from "../../testing/default-version.ts";
import type { Attributes } from "../model/request.ts";
import { nodeRules } from "./bootstrap-roles.ts";
import { NodeAuthorizer } from "./node.ts";

const pod = (
  name: string,
  nodeName: string,
  spec: Partial<core.PodSpec>,
  annotations?: Record<string, string>,
): core.Pod => ({
  metadata: { name, namespace: "team", ...(annotations && { annotations }) },
  spec: { nodeName, containers: [], ...spec },
});
const secret = (secretName: string): core.Volume => ({ name: secretName, secret: { secretName } });

const pods = [
  pod("mine", "one", {
    serviceAccountName: "robot",
    imagePullSecrets: [{ name: "pull" }],
    containers: [
      {
        name: "c",
        env: [{ name: "E", valueFrom: { configMapKeyRef: { name: "config", key: "k" } } }],
      },
    ],
    volumes: [
      secret("mounted"),
      { name: "disk", persistentVolumeClaim: { claimName: "data" } },
      { name: "scratch", ephemeral: {} },
    ],
  }),
  pod("other", "two", { volumes: [secret("foreign")] }),
  pod(
    "mirror",
    "one",
    { volumes: [secret("of-mirror")] },
    { "kubernetes.io/config.mirror": "hash" },
  ),
];
const volumes: core.PersistentVolume[] = [
  {
    metadata: { name: "disk" },
    spec: {
      claimRef: { namespace: "team", name: "data" },
      csi: {
        driver: "d",
        volumeHandle: "h",
        nodeStageSecretRef: { name: "stage", namespace: "storage" },
      },
    },
  },
  { metadata: { name: "free" }, spec: {} },
];
const authorizer = new NodeAuthorizer(
  {
    podsOn: (node) => pods.filter((p) => p.spec.nodeName === node),
    pod: (namespace, name) =>
      pods.find((p) => p.metadata.namespace === namespace && p.metadata.name === name),
    volume: (name) => volumes.find((v) => v.metadata.name === name),
    volumes: () => volumes,
    attachment: () => undefined,
    certificateRequest: () => undefined,
    slice: () => undefined,
  },
  nodeRules(defaultGates),
);

/**
 * Authorizes a request of node one, such as "get secrets/mounted in team" or "list pods where
 * spec.nodeName=one".
 */
function ask(question: string, user = "system:node:one"): string {
  const m =
    /^(\w+) (?:([\w.]+):)?(\w+)(?:\/([\w-]+))?(?:\/(\w+))?(?: in ([\w-]+))?(?: where (.*))?$/.exec(
      question,
    )!;
  const [, verb, group = "", resource, name, subresource, namespace, selector] = m;
  const attributes: Attributes = {
    user: { name: user, groups: ["system:nodes", "system:authenticated"] },
    verb: verb!,
    path: "",
    resource: {
      group,
      version: "v1",
      resource: resource!,
      ...(name && { name }),
      ...(subresource && { subresource }),
      ...(namespace && { namespace }),
      ...(selector && { fieldSelector: fieldRequirements(selector) }),
    },
  };
  const { allowed, reason } = authorizer.authorize(attributes);
  return allowed ? "yes" : reason || "no";
}

const UNRELATED = "no relationship found between node 'one' and this object";
const answers: Record<string, string> = {
  "get secrets/mounted in team": "yes",
  "watch secrets/pull in team": "yes",
  "get secrets/mounted in elsewhere": UNRELATED,
  "get secrets/foreign in team": UNRELATED,
  "get secrets/of-mirror in team": UNRELATED,
  "get secrets/stage in storage": "yes",
  "list secrets in team": "No Object name found",
  "list secrets": "can only read namespaced object of this type",
  "update secrets/mounted in team": "can only read resources of this type",
  "get configmaps/config in team": "yes",
  "get persistentvolumeclaims/data in team": "yes",
  "get persistentvolumeclaims/mine-scratch in team": "yes",
  "patch persistentvolumeclaims/data/status in team": "yes",
  "patch persistentvolumeclaims/data in team": "can only get individual resources of this type",
  "get persistentvolumes/disk": "yes",
  "get persistentvolumes/free": UNRELATED,
  "create serviceaccounts/robot/token in team": "yes",
  "create serviceaccounts/default/token in team": UNRELATED,
  "get nodes/one": "yes",
  "get nodes/two": "node 'one' cannot read 'two', only its own Node object",
  "list nodes": "node 'one' cannot read all nodes, only its own Node object",
  "delete nodes/one": "no",
  "get pods/mine in team": "yes",
  "get pods/other in team": UNRELATED,
  "list pods where spec.nodeName=one": "yes",
  "list pods where spec.nodeName=two": "can only list/watch pods with spec.nodeName field selector",
  "list pods where spec.nodeName!=one":
    "can only list/watch pods with spec.nodeName field selector",
  "patch coordination.k8s.io:leases/one in kube-node-lease": "yes",
  "patch coordination.k8s.io:leases/two in kube-node-lease":
    "can only access node lease with the same name as the requesting node",
  "get coordination.k8s.io:leases/one in kube-system":
    'can only access leases in the "kube-node-lease" system namespace',
  "get storage.k8s.io:csinodes/two":
    "can only access CSINode with the same name as the requesting node",
  "list services": "yes",
  "list apps:deployments": "no",
};

for (const [question, answer] of Object.entries(answers))
  test(`${question}: ${answer}`, () => expect(ask(question)).toBe(answer));

test("only node users get a decision, each for its own node", () => {
  expect(ask("list services", "jane")).toBe("no");
  expect(ask("list services", "system:node:")).toBe('unknown node for user "system:node:"');
  expect(ask("get secrets/foreign in team", "system:node:two")).toBe("yes");
});
