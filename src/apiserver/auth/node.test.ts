// Tests what a kubelet may read and write, given its node's pods. The expected decisions are those
// of upstream's authorizer.

import { expect, test } from "bun:test";
import type * as core from "../../api/gen/core/v1.ts";
import { fieldRequirements } from "../../api/rules/selectors.ts";
import { defaultGates } from "../../testing/default-version.ts";
import type { Attributes } from "../model/request.ts";
import { nodeRules } from "./bootstrap-roles.ts";
import { NodeAuthorizer, type NodeSource } from "./node.ts";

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
const claim = (claimName: string): core.Volume => ({
  name: `claim-${claimName}`,
  persistentVolumeClaim: { claimName },
});
/** A volume that is bound to a PVC, and needs two Secrets in the namespace "storage". */
const volume = (name: string, claimRef: core.ObjectReference): core.PersistentVolume => ({
  metadata: { name },
  spec: {
    claimRef,
    csi: {
      driver: "d",
      volumeHandle: "h",
      nodeStageSecretRef: { name: `stage-${name}`, namespace: "storage" },
      nodePublishSecretRef: { name: `publish-${name}`, namespace: "storage" },
    },
  },
});
/** The object "mine" belongs to node one, and "other" to node two. */
function ownedObject<T>(name: string): T | undefined {
  const nodeName = { mine: "one", other: "two" }[name];
  return nodeName ? ({ metadata: { name }, spec: { nodeName } } as T) : undefined;
}

const pods = [
  pod("mine", "one", {
    serviceAccountName: "robot",
    resourceClaims: [{ name: "gpu", resourceClaimName: "gpu" }],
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
  pod("other", "two", { volumes: [secret("foreign"), claim("foreign")] }),
  pod(
    "mirror",
    "one",
    { volumes: [secret("of-mirror"), claim("of-mirror")] },
    { "kubernetes.io/config.mirror": "hash" },
  ),
];
const volumes: core.PersistentVolume[] = [
  volume("disk", { namespace: "team", name: "data" }),
  volume("foreign", { namespace: "team", name: "foreign" }),
  volume("of-mirror", { namespace: "team", name: "of-mirror" }),
  volume("elsewhere", { namespace: "elsewhere", name: "data" }),
  { metadata: { name: "free" }, spec: {} },
];
const source: NodeSource = {
  podsOn: (node) => pods.filter((p) => p.spec.nodeName === node),
  pod: (namespace, name) =>
    pods.find((p) => p.metadata.namespace === namespace && p.metadata.name === name),
  volume: (name) => volumes.find((v) => v.metadata.name === name),
  volumes: () => volumes,
  attachment: ownedObject,
  certificateRequest: (namespace, name) => (namespace === "team" ? ownedObject(name) : undefined),
  slice: ownedObject,
};
const authorizer = new NodeAuthorizer(source, nodeRules(defaultGates));

/**
 * Authorizes a request of node one, such as "get secrets/mounted in team" or "list pods where
 * spec.nodeName=one".
 */
function ask(question: string, user = "system:node:one", asked = authorizer): string {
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
  const { allowed, reason } = asked.authorize(attributes);
  if (allowed) return "yes";
  return reason === "" ? "no" : reason;
}

const UNRELATED = "no relationship found between node 'one' and this object";
const ONLY_GET = "can only get individual resources of this type";
const ONLY_TOKENS = "can only create tokens for individual service accounts";
const answers: Record<string, string> = {
  "get secrets/mounted in team": "yes",
  "watch secrets/pull in team": "yes",
  "get secrets/mounted in elsewhere": UNRELATED,
  "get secrets/foreign in team": UNRELATED,
  "get secrets/of-mirror in team": UNRELATED,
  "get secrets/stage-disk in storage": "yes",
  "list secrets in team": "No Object name found",
  "list secrets": "can only read namespaced object of this type",
  "update secrets/mounted in team": "can only read resources of this type",
  "get configmaps/config in team": "yes",
  "get persistentvolumeclaims/data in team": "yes",
  "get persistentvolumeclaims/mine-scratch in team": "yes",
  "patch persistentvolumeclaims/data/status in team": "yes",
  "patch persistentvolumeclaims/data in team": ONLY_GET,
  "get persistentvolumes/disk": "yes",
  "get persistentvolumes/free": UNRELATED,
  "create serviceaccounts/robot/token in team": "yes",
  "create serviceaccounts/default/token in team": UNRELATED,
  "get nodes/one": "yes",
  "get nodes/two": "node 'one' cannot read 'two', only its own Node object",
  "list nodes": "node 'one' cannot read all nodes, only its own Node object",
  "delete nodes/one": "no",
  "get nodes/one/status": "no",
  "update pods/mine in team": "no",
  "get pods/mine/status in team": "no",
  "get pods/mine/eviction in team": "no",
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
  "list secrets/mounted in team": "yes",
  "get secrets/mounted/status in team": "cannot read subresource",
  "get secrets/config in team": UNRELATED,
  "get secrets/publish-disk in storage": "yes",
  "get secrets/stage-disk in team": UNRELATED,
  "get secrets/unused in storage": UNRELATED,
  "get secrets/stage-foreign in storage": UNRELATED,
  "get configmaps/mounted in team": UNRELATED,
  "update configmaps/config in team": "can only read resources of this type",
  "get persistentvolumeclaims/foreign in team": UNRELATED,
  "get persistentvolumeclaims/data/other in team": "cannot get subresource",
  "update persistentvolumeclaims/data/status in team": "yes",
  "update persistentvolumeclaims/foreign/status in team": UNRELATED,
  "delete persistentvolumeclaims/data/status in team": "can only get/update/patch this type",
  "get persistentvolumes/absent": UNRELATED,
  "get persistentvolumes/foreign": UNRELATED,
  "get persistentvolumes/of-mirror": UNRELATED,
  "get persistentvolumes/elsewhere": UNRELATED,
  "get persistentvolumes/disk in team": UNRELATED,
  "delete persistentvolumes/disk": ONLY_GET,
  "get resource.k8s.io:resourceclaims/gpu in team": "yes",
  "get resource.k8s.io:resourceclaims/data in team": UNRELATED,
  "update resource.k8s.io:resourceclaims/gpu in team": ONLY_GET,
  "get storage.k8s.io:volumeattachments/mine": "yes",
  "get storage.k8s.io:volumeattachments/other": UNRELATED,
  "get storage.k8s.io:volumeattachments/absent": UNRELATED,
  "get storage.k8s.io:volumeattachments/mine in team": UNRELATED,
  "watch storage.k8s.io:volumeattachments/mine": ONLY_GET,
  "get serviceaccounts/robot in team": "yes",
  "get serviceaccounts/default in team": UNRELATED,
  "get serviceaccounts/robot": "can only read namespaced object of this type",
  "get serviceaccounts/robot/token in team": ONLY_TOKENS,
  "update serviceaccounts/robot in team": ONLY_TOKENS,
  "create serviceaccounts in team": ONLY_TOKENS,
  "create serviceaccounts/robot in team": "can only create token subresource of serviceaccount",
  "create serviceaccounts/robot/token in elsewhere": UNRELATED,
  "get pods/mine in elsewhere": UNRELATED,
  "list pods where metadata.name=one": "can only list/watch pods with spec.nodeName field selector",
  "watch pods where status.phase=Running,spec.nodeName=one": "yes",
  "get pods/other in team where spec.nodeName=one": UNRELATED,
  "delete coordination.k8s.io:leases/two in kube-node-lease":
    "can only access node lease with the same name as the requesting node",
  "list coordination.k8s.io:leases in kube-node-lease":
    "can only get, create, update, patch, or delete a node lease",
  "list storage.k8s.io:csinodes": "can only get, create, update, patch, or delete a CSINode",
  "get storage.k8s.io:csinodes/one/status": "cannot authorize CSINode subresources",
  "get resource.k8s.io:resourceslices/other": UNRELATED,
  "get resource.k8s.io:resourceslices/mine in team": UNRELATED,
  "get resource.k8s.io:resourceslices/mine/status": "cannot authorize ResourceSlice subresources",
  "list resource.k8s.io:resourceslices":
    "can only list/watch/deletecollection resourceslices with nodeName field selector",
  "get certificates.k8s.io:podcertificaterequests/mine in elsewhere": UNRELATED,
  "update certificates.k8s.io:podcertificaterequests/mine/status in team":
    "nodes may not access the status subresource of PodCertificateRequests",
  "delete certificates.k8s.io:podcertificaterequests/mine in team":
    "nodes may not delete podcertificaterequests",
  "list certificates.k8s.io:podcertificaterequests":
    "can only list/watch podcertificaterequests with nodeName field selector",
  "get example.com:secrets/mounted in team": "no",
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

const verbs = "get list watch create update patch delete deletecollection proxy".split(" ");

// NodeRestriction limits the writes that are allowed here for the objects of other nodes.
test.each([
  ["nodes/one", "get list watch create update patch"],
  ["nodes/two", "create update patch"],
  ["nodes/one/status", "update patch"],
  ["nodes/one/proxy", ""],
  ["pods/mine in team", "get list watch create delete"],
  ["pods/other in team", "create delete"],
  ["pods where spec.nodeName=one", "list watch create delete"],
  ["pods/mine/status in team", "update patch"],
  ["pods/mine/eviction in team", "create"],
  ["pods/mine/exec in team", ""],
  ["secrets/mounted in team", "get list watch"],
  ["configmaps/config in team", "get list watch"],
  ["serviceaccounts/robot in team", "get"],
  ["serviceaccounts/robot/token in team", "create"],
  ["persistentvolumeclaims/data in team", "get"],
  ["persistentvolumeclaims/data/status in team", "update patch"],
  ["coordination.k8s.io:leases/one in kube-node-lease", "get create update patch delete"],
  ["coordination.k8s.io:leases/two in kube-node-lease", "create"],
  ["coordination.k8s.io:leases/one in kube-system", ""],
  ["storage.k8s.io:csinodes/one", "get create update patch delete"],
  ["storage.k8s.io:csinodes/two", "create"],
  ["resource.k8s.io:resourceslices/mine", "get create update patch delete"],
  ["resource.k8s.io:resourceslices/other", "create"],
  ["resource.k8s.io:resourceslices where spec.nodeName=one", "list watch create deletecollection"],
  ["resource.k8s.io:resourceslices where spec.nodeName=two", "create"],
  ["certificates.k8s.io:podcertificaterequests/mine in team", "get create"],
  ["certificates.k8s.io:podcertificaterequests/other in team", "create"],
  ["certificates.k8s.io:podcertificaterequests where spec.nodeName=one", "list watch create"],
  ["certificates.k8s.io:podcertificaterequests where spec.nodeName=two", "create"],
])("on %s, a node has only the verbs %j", (target, allowed) => {
  expect(verbs.filter((verb) => ask(`${verb} ${target}`) === "yes").join(" ")).toBe(allowed);
});

test("a node that may not get service accounts still creates their tokens", () => {
  const strict = new NodeAuthorizer(source, [], false);
  expect(ask("get serviceaccounts/robot in team", "system:node:one", strict)).toBe(
    "not allowed to get service accounts",
  );
  expect(ask("create serviceaccounts/robot/token in team", "system:node:one", strict)).toBe("yes");
});

test("a node needs the group system:nodes, and a rule for a non-resource URL", () => {
  const withUrl = new NodeAuthorizer(source, [{ verbs: ["get"], nonResourceURLs: ["/livez"] }]);
  const isAllowed = (path: string, ...groups: string[]) =>
    withUrl.authorize({ user: { name: "system:node:one", groups }, verb: "get", path }).allowed;
  expect(isAllowed("/livez", "system:nodes")).toBe(true);
  expect(isAllowed("/metrics", "system:nodes")).toBe(false);
  expect(isAllowed("/livez", "system:authenticated")).toBe(false);
});
