// Gives requests straight to the plugin. In node-restriction.test.ts, the authorizer refuses many of
// them first.
import { describe, expect, test } from "bun:test";
import type { KubeObject } from "../../../api/object.ts";
import { removedNodesConfigMap } from "../../../api/rules/node-join.ts";
import { StatusError } from "../../../api/status.ts";
import { generateCsr } from "../../../platform/crypto/certificate-request.ts";
import type { Attributes, UserInfo } from "../../model/request.ts";
import type { AdmissionRequest } from "../../registry/registry.ts";
import type { AdmissionSource } from "../model/admission.ts";
import { nodeRestriction } from "./mod.ts";

const ADMITTED = "admitted";
const kubelet = { name: "system:node:one", groups: ["system:nodes"] };
const agent = { name: "system:kubun-agent:one", groups: ["system:kubun-agents"] };

interface Given {
  user?: UserInfo;
  old?: object;
  /** Objects by `RESOURCE/NAMESPACE/NAME`, or `RESOURCE/NAME`. */
  cluster?: Record<string, object>;
  gates?: string[];
  /** The one request that the authorizer allows. */
  granted?: Attributes;
}

/**
 * Returns ADMITTED, or the code and message of the refusal.
 * @param line such as "update pods/status" or "create leases.coordination.k8s.io"
 */
async function verdictOn(line: string, object: object, given: Given = {}): Promise<string> {
  const { user = kubelet, old, cluster = {}, gates = [], granted } = given;
  const [, operation, plural, group = "", subresource] =
    /^(\w+) (\w+)(?:\.([^/]+))?(?:\/(\w+))?$/.exec(line)!;
  const source: Partial<AdmissionSource> = {
    gates: {
      enabled: (gate) => gates.includes(gate),
      has: (change) => gates.includes(change),
    } as AdmissionSource["gates"],
    get: async (_group, resource, namespace, name) =>
      cluster[namespace ? `${resource}/${namespace}/${name}` : `${resource}/${name}`] as KubeObject,
    allowed: async (attributes) => Bun.deepEquals(attributes, granted),
  };
  const request = {
    operation,
    kind: { group, plural },
    subresource,
    object,
    old: operation === "delete" ? object : old,
    context: { user },
  } as AdmissionRequest;
  try {
    await nodeRestriction(source as AdmissionSource, {} as never, {} as never).admit!(request);
    return ADMITTED;
  } catch (error) {
    if (!(error instanceof StatusError)) throw error;
    return `${error.code} ${error.message}`;
  }
}

const named = (name: string, namespace?: string): KubeObject => ({
  metadata: { name, namespace, uid: `${name}-uid` },
});
const podOn = (nodeName: string, spec: object = {}): KubeObject & { spec: object } => ({
  ...named("web", "team"),
  spec: { nodeName, serviceAccountName: "robot", containers: [], ...spec },
});
const projecting = (...sources: object[]): object => ({ name: "v", projected: { sources } });
const MIRROR = { "kubernetes.io/config.mirror": "hash" };

/** What differs from an acceptable request, and a part of the verdict. */
type Row = [change: object, verdict: string];

describe("a write to another node's Node", () => {
  test.each<[UserInfo, string]>([
    [kubelet, '403 nodes "two" is forbidden: node "one" is not allowed to modify node "two"'],
    [agent, 'node "one" is not allowed to modify node "two"'],
    [{ ...kubelet, name: "system:node:" }, 'could not determine node from user "system:node:"'],
    [{ ...agent, name: "a user with a name longer than the prefix" }, "could not determine node"],
    [{ ...kubelet, name: "jane" }, ADMITTED],
    [{ ...kubelet, groups: [] }, ADMITTED],
    [{ ...agent, groups: [] }, ADMITTED],
  ])("by %j: %s", async (user, verdict) => {
    expect(await verdictOn("delete nodes", named("two"), { user })).toContain(verdict);
  });
});

test("connections and other resources are left to the authorizer", async () => {
  expect(await verdictOn("connect nodes/proxy", named("two"))).toBe(ADMITTED);
  expect(await verdictOn("create events", named("two"))).toBe(ADMITTED);
  expect(await verdictOn("create serviceaccounts", named("robot"))).toBe(ADMITTED);
  expect(await verdictOn("update serviceaccounts/token", named("robot"))).toBe(ADMITTED);
});

describe("a kubelet's own Node", () => {
  const RESERVED = "node-restriction.kubernetes.io/pool";
  const configSource = { configMap: { name: "a" } };
  const nodeOf = ({ spec, ...metadata }: { spec?: object }): object => ({
    metadata: { name: "one", ...metadata },
    spec,
  });

  test.each<Row>([
    [{ labels: { rack: "1" }, spec: { taints: [{ key: "a" }] } }, ADMITTED],
    [{ spec: { configSource } }, "with a non-nil configSource"],
    [{ labels: { [RESERVED]: "", "k8s.io/a": "" } }, `following labels: k8s.io/a, ${RESERVED}`],
  ])("is created with %j: %s", async (node, verdict) => {
    expect(await verdictOn("create nodes", nodeOf(node))).toContain(verdict);
  });

  const full = {
    labels: { [RESERVED]: "a" },
    ownerReferences: [{ name: "a" }],
    spec: { configSource, taints: [{ key: "a" }] },
  };

  test.each<[object, object, string]>([
    [full, full, ADMITTED],
    [{}, { labels: { rack: "1" }, ownerReferences: [], spec: { taints: [] } }, ADMITTED],
    [{ spec: { configSource } }, {}, ADMITTED],
    [{}, { spec: { configSource } }, "to a new non-nil configSource"],
    [{ spec: { taints: [{ key: "a" }] } }, {}, "modify taints"],
    [{}, { ownerReferences: [{ name: "a" }] }, "modify ownerReferences"],
    [{}, { labels: { [RESERVED]: "" } }, `modify labels: ${RESERVED}`],
    [{ labels: { [RESERVED]: "a" } }, {}, `modify labels: ${RESERVED}`],
    [{ labels: { [RESERVED]: "a" } }, { labels: { [RESERVED]: "b" } }, "modify labels"],
  ])("changes from %j to %j: %s", async (old, next, verdict) => {
    expect(await verdictOn("update nodes", nodeOf(next), { old: nodeOf(old) })).toContain(verdict);
  });

  test("cannot be registered again after the node has left", async () => {
    const { namespace, name } = removedNodesConfigMap;
    const after = (node: string): Given => ({
      cluster: { [`configmaps/${namespace}/${name}`]: { data: { [node]: "" } } },
    });
    expect(await verdictOn("create nodes", nodeOf({}), after("one"))).toContain("left the cluster");
    expect(await verdictOn("create nodes", nodeOf({}), after("two"))).toBe(ADMITTED);
    expect(await verdictOn("delete nodes", nodeOf(full), after("one"))).toBe(ADMITTED);
  });
});

describe("a kubelet's request for a pod", () => {
  test.each([
    ["delete pods", "one", ADMITTED],
    ["delete pods", "two", "can only delete pods with spec.nodeName set to itself"],
    ["update pods", "one", 'unexpected operation "UPDATE", node "one" can only create and delete'],
    ["update pods/status", "one", ADMITTED],
    ["update pods/status", "two", "can only update pod status for pods with spec.nodeName set"],
    ["create pods/status", "one", 'unexpected operation "CREATE"'],
    ["create pods/eviction", "one", ADMITTED],
    ["create pods/eviction", "two", "can only evict pods with spec.nodeName set to itself"],
    ["update pods/eviction", "one", "unexpected operation UPDATE"],
    ["create pods/binding", "one", 'unexpected pod subresource "binding"'],
  ])("to %s on node %s: %s", async (line, node, verdict) => {
    const old = podOn(node);
    // Only the stored pod says whose it is.
    const object = line.startsWith("delete") ? old : podOn("one");
    const cluster = { "pods/team/web": old };
    expect(await verdictOn(line, object, { old, cluster })).toContain(verdict);
  });

  test("to evict one that does not exist is answered with 404", async () => {
    expect(await verdictOn("create pods/eviction", podOn("one"))).toBe('404 pod "web" not found');
  });

  test.each<Row>([
    [{ metadata: { labels: { a: "b" } } }, "cannot update labels through pod status"],
    [{ status: { resourceClaimStatuses: [{ name: "a" }] } }, "cannot update resource claim"],
    [{ status: { extendedResourceClaimStatus: {} } }, "cannot update extended resource claim"],
  ])("to report its status must keep %j", async (change, verdict) => {
    const [plain, changed] = [podOn("one"), { ...podOn("one"), ...change }];
    expect(await verdictOn("update pods/status", changed, { old: plain })).toContain(verdict);
    expect(await verdictOn("update pods/status", plain, { old: changed })).toContain(verdict);
    expect(await verdictOn("update pods/status", changed, { old: changed })).toBe(ADMITTED);
  });

  const owner = { apiVersion: "v1", kind: "Node", name: "one", uid: "one-uid", controller: true };
  const ownedBy = (change: object): object => ({ ownerReferences: [{ ...owner, ...change }] });

  test.each<Row>([
    [{}, ADMITTED],
    [{ annotations: {} }, "can only create mirror pods"],
    [{ spec: { nodeName: "two" } }, "can only create pods with spec.nodeName set to itself"],
    [{ spec: { serviceAccountName: "robot" } }, "pods that reference serviceaccounts"],
    [{ ownerReferences: [owner, owner] }, "with a single owner reference"],
    [{ ownerReferences: undefined }, "with an owner reference set to itself"],
    [ownedBy({ apiVersion: "example.com/v1" }), "with an owner reference set to itself"],
    [ownedBy({ kind: "Service" }), "with an owner reference set to itself"],
    [ownedBy({ name: "two" }), "with an owner reference set to itself"],
    [ownedBy({ controller: false }), "with a controller owner reference"],
    [ownedBy({ blockOwnerDeletion: true }), "must not set blockOwnerDeletion"],
    [ownedBy({ uid: "old" }), "UID mismatch: expected old got one-uid"],
  ])("to create a mirror pod with %j: %s", async (change, verdict) => {
    const { spec, ...metadata } = change as { spec?: object };
    const pod = {
      metadata: { annotations: MIRROR, ownerReferences: [owner], ...metadata },
      spec: { nodeName: "one", containers: [], ...spec },
    };
    const cluster = { "nodes/one": named("one") };
    expect(await verdictOn("create pods", pod, { cluster })).toContain(verdict);
  });
});

describe("a kubelet's token request", () => {
  const boundObjectRef = { apiVersion: "v1", kind: "Pod", name: "web", uid: "web-uid" };
  const bound = (change: object): object => ({ boundObjectRef: { ...boundObjectRef, ...change } });
  const gates = ["ServiceAccountNodeAudienceRestriction"];
  const ask = (spec: object, pod: object, given: Given = {}): Promise<string> =>
    verdictOn(
      "create serviceaccounts/token",
      { ...named("robot", "team"), spec: { boundObjectRef, ...spec } },
      { gates, ...given, cluster: { "pods/team/web": pod, ...given.cluster } },
    );
  const usual = podOn("one", { volumes: [projecting({ serviceAccountToken: {} })] });
  const vault = { audiences: ["vault"] };
  const UNUSED = 'audience "vault" not found in pod spec volume, system:node:one is not authorized';

  test.each<Row>([
    [{}, ADMITTED],
    [{ boundObjectRef: undefined }, "not bound to a pod"],
    [bound({ apiVersion: "example.com/v1" }), "not bound to a pod"],
    [bound({ kind: "Secret" }), "not bound to a pod"],
    [bound({ name: "" }), "not bound to a pod"],
    [bound({ uid: "" }), "without a uid"],
    [bound({ uid: "old" }), "(old) does not match the UID in record"],
    [bound({ name: "gone" }), '404 pod "gone" not found'],
    [{ audiences: ["", "vault"] }, "may only request 0 or 1 audiences"],
    [vault, UNUSED],
  ])("with %j: %s", async (spec, verdict) => {
    expect(await ask(spec, usual)).toContain(verdict);
  });

  test("for an unused audience has a shorter refusal from 1.37", async () => {
    expect(await ask(vault, usual, { gates: [...gates, "ShortAudienceRefusal"] })).toEndWith(
      'forbidden: system:node:one is not authorized to request tokens for audience "vault"',
    );
  });

  test("is refused for another node's pod", async () => {
    expect(await ask({}, podOn("two"))).toContain("scheduled on a different node");
  });

  test("is refused for a pod that mounts no token", async () => {
    const pod = podOn("one", { volumes: [projecting({ configMap: {} })] });
    expect(await ask({}, pod)).toContain('audience "" not found');
  });

  test("may name any audience that is granted, or any at all without the feature gate", async () => {
    const granted = {
      user: kubelet,
      verb: "request-serviceaccounts-token-audience",
      path: "",
      resource: { group: "", version: "v1", resource: "vault", namespace: "team", name: "robot" },
    };
    expect(await ask(vault, usual, { granted })).toBe(ADMITTED);
    expect(await ask(vault, usual, { gates: [] })).toBe(ADMITTED);
  });

  const driverFor = (...audiences: string[]): object => ({
    spec: { tokenRequests: audiences.map((audience) => ({ audience })) },
  });
  const cluster = {
    "csidrivers/secrets": driverFor("other", "vault"),
    "csidrivers/disks": driverFor("other"),
    "csidrivers/pd.csi.storage.gke.io": driverFor("vault"),
    // A valid name, which a volume without a driver must not lead to.
    "csidrivers/undefined": driverFor("vault"),
    "persistentvolumeclaims/team/bound": { spec: { volumeName: "pv" } },
    "persistentvolumeclaims/team/pending": { spec: {} },
    "persistentvolumeclaims/team/lost": { spec: { volumeName: "gone" } },
    "persistentvolumes/pv": { spec: { csi: { driver: "secrets" } } },
    "persistentvolumes/undefined": { spec: { csi: { driver: "secrets" } } },
  };
  const claim = (claimName: string): object => ({ persistentVolumeClaim: { claimName } });

  test.each<Row>([
    [projecting({ configMap: {} }, { serviceAccountToken: { audience: "vault" } }), ADMITTED],
    [{ csi: { driver: "secrets" } }, ADMITTED],
    [{ csi: { driver: "disks" } }, UNUSED],
    [
      { csi: { driver: "absent" } },
      'audience "vault": csidriver.storage.k8s.io "absent" not found',
    ],
    [{ gcePersistentDisk: {} }, ADMITTED],
    [claim("bound"), ADMITTED],
    [claim("pending"), UNUSED],
    [claim("lost"), 'error validating audience "vault": persistentvolume "gone" not found'],
    [claim("absent"), 'persistentvolumeclaim "absent" not found'],
  ])("for an audience, with the volume %j: %s", async (volume, verdict) => {
    const pod = podOn("one", { volumes: [{ emptyDir: {} }, volume] });
    expect(await ask(vault, pod, { cluster })).toContain(verdict);
  });
});

describe("a kubelet's PodCertificateRequest", () => {
  const RESOURCE = "podcertificaterequests.certificates.k8s.io";
  const signerName = "example.com/pods";
  const volumes = [
    { emptyDir: {} },
    projecting({ configMap: {} }, { podCertificate: { signerName } }),
  ];
  const usual = podOn("one", { volumes });
  const requestOf = (change: object): object => ({
    ...named("request", "team"),
    spec: {
      signerName,
      nodeName: "one",
      nodeUID: "one-uid",
      podName: "web",
      podUID: "web-uid",
      serviceAccountName: "robot",
      serviceAccountUID: "robot-uid",
      ...change,
    },
  });
  const ask = (change: object, pod: object, granted?: Attributes): Promise<string> =>
    verdictOn(`create ${RESOURCE}`, requestOf(change), {
      granted,
      cluster: {
        "nodes/one": named("one"),
        "pods/team/web": pod,
        "serviceaccounts/team/robot": named("robot"),
      },
    });

  test.each<Row>([
    [{}, ADMITTED],
    [{ nodeName: "two" }, 'NodeName="two", which is not the requesting node "one"'],
    [{ nodeUID: "old" }, 'names node UID "old", inconsistent with the running node ("one-uid")'],
    [{ podUID: "old" }, 'contains pod UID ("old") which differs from running pod "web-uid"'],
    [{ serviceAccountName: "admin" }, '("admin") that differs from running pod ("robot")'],
    [{ serviceAccountUID: "old" }, 'UID "old", which differs from the running service account'],
    [{ signerName: "example.com/other" }, "does not mount a podCertificate projected volume"],
  ])("with %j: %s", async (change, verdict) => {
    expect(await ask(change, usual)).toContain(verdict);
  });

  test("is refused for another node's pod and for a mirror pod", async () => {
    const mirror = { ...usual, metadata: { ...usual.metadata, annotations: MIRROR } };
    expect(await ask({}, podOn("two", { volumes }))).toContain('is not running on node "one"');
    expect(await ask({}, mirror)).toContain('pod "team/web" is a mirror pod');
  });

  test("may name a signer that is granted", async () => {
    const verb = "request-serviceaccounts-podcertificate-signer";
    const resource = {
      group: "certificates.k8s.io",
      version: "v1",
      resource: "example.com:pods",
      namespace: "team",
      name: "robot",
    };
    expect(await ask({}, podOn("one"), { user: kubelet, verb, path: "", resource })).toBe(ADMITTED);
  });

  test("cannot be updated", async () => {
    expect(await verdictOn(`update ${RESOURCE}`, requestOf({}))).toContain("operation UPDATE");
  });
});

describe("a kubelet's CertificateSigningRequest", () => {
  const RESOURCE = "certificatesigningrequests.certificates.k8s.io";
  const SERVING = "kubernetes.io/kubelet-serving";
  const csrOf = (node: string, signerName: string): object => {
    const pem =
      node && generateCsr({ commonName: `system:node:${node}`, organizations: [] }).request;
    return { ...named("csr"), spec: { signerName, request: btoa(pem) } };
  };

  test.each([
    ["one", SERVING, ADMITTED],
    ["two", SERVING, "can only create a node CSR with CN=system:node:one"],
    ["two", "kubernetes.io/kube-apiserver-client-kubelet", "can only create a node CSR"],
    ["two", "example.com/other", ADMITTED],
    ["", SERVING, "unable to parse csr"],
  ])("for the node %p to %s: %s", async (node, signer, verdict) => {
    expect(await verdictOn(`create ${RESOURCE}`, csrOf(node, signer))).toContain(verdict);
  });

  test("is checked only on creation, and not with the gate that allows insecure ones", async () => {
    const gates = ["AllowInsecureKubeletCertificateSigningRequests"];
    expect(await verdictOn(`delete ${RESOURCE}`, csrOf("two", SERVING))).toBe(ADMITTED);
    expect(await verdictOn(`create ${RESOURCE}`, csrOf("two", SERVING), { gates })).toBe(ADMITTED);
  });
});

const sliceOf = (nodeName: string): object => ({ ...named("slice"), spec: { nodeName } });

test.each<[string, object, string]>([
  ["update leases.coordination.k8s.io", named("one", "kube-node-lease"), ADMITTED],
  ["update leases.coordination.k8s.io", named("two", "kube-node-lease"), "with the same name"],
  ["update leases.coordination.k8s.io", named("one", "kube-system"), "can only access leases in"],
  ["create csinodes.storage.k8s.io", named("one"), ADMITTED],
  ["create csinodes.storage.k8s.io", named("two"), "can only access CSINode with the same name"],
  ["create resourceslices.resource.k8s.io", sliceOf("one"), ADMITTED],
  ["create resourceslices.resource.k8s.io", sliceOf("two"), "can only create ResourceSlice"],
  ["delete resourceslices.resource.k8s.io", sliceOf("two"), "can only delete ResourceSlice"],
  // The Node authorizer decides, and nodeName is immutable.
  ["update resourceslices.resource.k8s.io", sliceOf("two"), ADMITTED],
  ["update persistentvolumeclaims", named("data"), "may only update PVC status"],
  ["create persistentvolumeclaims/status", named("data"), 'unexpected operation "CREATE"'],
])("a kubelet's request to %s with %j: %s", async (line, object, verdict) => {
  expect(await verdictOn(line, object)).toContain(verdict);
});

const UPDATE_CLAIM = "update persistentvolumeclaims/status";

test.each<Row>([
  [{ status: { capacity: { storage: "2Gi" }, conditions: [{ type: "Resizing" }] } }, ADMITTED],
  [{ status: { allocatedResources: { a: "1" }, allocatedResourceStatuses: { a: "b" } } }, ADMITTED],
  [{ metadata: { resourceVersion: "2", managedFields: [{}] } }, ADMITTED],
  [{ status: { phase: "Lost" } }, "not allowed to update fields other than"],
  [{ metadata: { finalizers: ["a"] } }, "not allowed to update fields other than"],
  [{ spec: { volumeName: "other" } }, "not allowed to update fields other than"],
])("a kubelet updates a PVC's status with %j: %s", async (change, verdict) => {
  const old = { metadata: {}, spec: {} };
  expect(await verdictOn(UPDATE_CLAIM, { ...old, ...change }, { old })).toContain(verdict);
});

describe("a node's agent", () => {
  const NOT_LOCAL = 'node "one" can only access its own local volumes';
  const NOT_SCHEDULED = 'for a claim that was scheduled to node "one"';
  const on = (...values: string[]): object => {
    const matchExpressions = [{ key: "kubernetes.io/hostname", operator: "In", values }];
    return { nodeAffinity: { required: { nodeSelectorTerms: [{ matchExpressions }] } } };
  };
  const claiming = (name: string, uid = "uid"): object => ({
    claimRef: { namespace: "team", name, uid },
  });
  const volumeOf = (change: object): object => ({
    ...named("pv"),
    spec: { local: { path: "/a" }, ...on("one"), ...claiming("here"), ...change },
  });
  const scheduledTo = (node: string): object => ({
    metadata: { uid: "uid", annotations: { "volume.kubernetes.io/selected-node": node } },
  });
  const cluster = {
    "persistentvolumeclaims/team/here": scheduledTo("one"),
    "persistentvolumeclaims/team/there": scheduledTo("two"),
    "persistentvolumes/own": volumeOf({}),
    "persistentvolumes/foreign": volumeOf(on("two")),
  };
  const given = { user: agent, cluster };

  test.each<[string, object, string]>([
    ["create", {}, ADMITTED],
    ["create", { local: undefined, hostPath: { path: "/a" } }, ADMITTED],
    ["create", { local: undefined, nfs: {} }, NOT_LOCAL],
    ["create", on("one", "two"), NOT_LOCAL],
    ["create", { claimRef: undefined }, NOT_SCHEDULED],
    ["create", claiming("absent"), NOT_SCHEDULED],
    ["create", claiming("there"), NOT_SCHEDULED],
    ["create", claiming("here", "old"), NOT_SCHEDULED],
    ["update", { capacity: { storage: "2Gi" } }, ADMITTED],
    ["update", { local: { path: "/b" } }, "can only change a volume's capacity"],
    ["delete", claiming("absent"), ADMITTED],
    ["delete", on("two"), NOT_LOCAL],
  ])("asks to %s a volume with %j: %s", async (operation, change, verdict) => {
    const old = operation === "update" ? volumeOf({}) : undefined;
    const line = `${operation} persistentvolumes`;
    expect(await verdictOn(line, volumeOf(change), { ...given, old })).toContain(verdict);
  });

  test.each([
    ["own", ADMITTED],
    ["foreign", NOT_LOCAL],
    ["", "can only update a claim that is bound"],
  ])("updates the status of a PVC with the volume %p: %s", async (volumeName, verdict) => {
    const old = { ...named("data", "team"), spec: { volumeName } };
    expect(await verdictOn(UPDATE_CLAIM, old, { ...given, old })).toContain(verdict);
  });
});
