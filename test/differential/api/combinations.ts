// Fixed scripts for rules that only a particular value, or two fields together, can break. The
// sweep and random edits miss those.
import type { Edit, Json } from "./edits.ts";
import type { Script, Step } from "./script.ts";

/** Values by their dotted paths. */
type Fields = Readonly<Record<string, Json>>;

const editsOf = (fields: Fields): Edit[] =>
  Object.entries(fields).map(([path, value]) => ({
    path: path.split(".").map((name) => (/^\d+$/.test(name) ? Number(name) : name)),
    value,
  }));
const script = (kind: string, sample: number, ...steps: Step[]): Script => ({
  kind,
  sample,
  watch: false,
  steps,
});
const create = (kind: string, fields: Fields): Script =>
  script(kind, 0, { verb: "create", edits: editsOf(fields), dryRun: true });
const status = (kind: string, value: Json, sample = 0): Script =>
  script(
    kind,
    sample,
    { verb: "create", edits: [] },
    { verb: "update", subresource: "status", edits: editsOf({ status: value }) },
  );

const CONTAINER = "spec.containers.0";
const volume = (source: Fields): Fields => ({ "spec.volumes": [{ name: "a", ...source }] });
const mount = (more: Fields): Fields => ({
  ...volume({}),
  [`${CONTAINER}.volumeMounts`]: [{ name: "a", mountPath: "/a", ...more }],
});
const device = { name: "a", devicePath: "../a" };
const addressAsHostname = { loadBalancer: { ingress: [{ hostname: "192.0.2.7" }] } };

const pods: readonly Fields[] = [
  {
    ...volume({ secret: { secretName: "a" } }),
    [`${CONTAINER}.env`]: [
      { name: "a", valueFrom: { fileKeyRef: { volumeName: "a", path: "a", key: "a" } } },
    ],
  },
  volume({ flexVolume: { driver: "a", options: { "kubernetes.io/a": "a" } } }),
  volume({ fc: { targetWWNs: ["a"], wwids: ["a"] } }),
  volume({ flocker: { datasetName: "a", datasetUUID: "a" } }),
  volume({ configMap: { name: "a", items: [{ key: "a", path: "..a" }] } }),
  volume({ ephemeral: { volumeClaimTemplate: { spec: { volumeAttributesClassName: "/" } } } }),
  mount({ subPath: "a", subPathExpr: "a" }),
  mount({ recursiveReadOnly: "Enabled", mountPropagation: "Bidirectional" }),
  { ...mount({}), [`${CONTAINER}.volumeDevices`]: [device, device] },
  {
    [`${CONTAINER}.securityContext`]: {
      allowPrivilegeEscalation: false,
      privileged: true,
      capabilities: { add: ["CAP_SYS_ADMIN"] },
    },
  },
  {
    "spec.hostUsers": false,
    "spec.hostNetwork": true,
    "spec.hostPID": true,
    "spec.hostIPC": true,
    "spec.shareProcessNamespace": true,
  },
  {
    "spec.hostNetwork": true,
    "spec.securityContext.sysctls": [{ name: "net.core.somaxconn", value: "1" }],
    [`${CONTAINER}.ports`]: [{ containerPort: 1, hostPort: 2 }],
  },
  {
    "spec.os.name": "windows",
    "spec.hostPID": true,
    "spec.securityContext.runAsUser": 1,
    [`${CONTAINER}.securityContext.privileged`]: true,
  },
  { "spec.resources.limits.cpu": "1", [`${CONTAINER}.resources.limits.cpu`]: "2" },
];

export const combinations: readonly Script[] = [
  ...pods.map((fields) => create("v1/Pod", fields)),
  create("batch/v1/Job", {
    "spec.podFailurePolicy.rules": [],
    "spec.podReplacementPolicy": "TerminatingOrFailed",
  }),
  create("networking.k8s.io/v1/Ingress", {
    "spec.rules.0.host": "192.0.2.7",
    "spec.rules.0.http.paths.0.path": "/a//b/..",
  }),
  create("v1/ConfigMap", {
    "binaryData.a": "Yg==",
    "metadata.finalizers": ["orphan", "foregroundDeletion"],
  }),
  script(
    "v1/PersistentVolume",
    0,
    {
      verb: "create",
      edits: editsOf({ "metadata.finalizers": ["example.com/a", "example.com/a"] }),
    },
    { verb: "strategic", edits: editsOf({ "metadata.finalizers": ["example.com/b"] }) },
  ),
  script(
    "v1/ServiceAccount",
    0,
    { verb: "apply", edits: editsOf({ secrets: [{ name: "", kind: "a" }] }) },
    { verb: "update", edits: editsOf({ automountServiceAccountToken: true }) },
  ),
  status("v1/Service", addressAsHostname, 1),
  status("networking.k8s.io/v1/Ingress", addressAsHostname),
  status("policy/v1/PodDisruptionBudget", {
    conditions: [{ type: "A_b/", status: "a", reason: "-", observedGeneration: -1 }, {}, {}],
  }),
];
