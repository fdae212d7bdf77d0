// The rules of "What Apply keeps" in docs/reference/monitoring.md.
import { expect, test } from "bun:test";
import type { KubeObject } from "../../../api/object.ts";
import { LAST_APPLIED, overlay } from "./overlay.ts";

type Json = Record<string, unknown>;

/**
 * An entry of managedFields.
 * @param writer a manager, and after a space its subresource
 * @param paths such as `spec containers k:{"name":"a"} image`
 */
function by(writer: string, ...paths: string[]) {
  const [manager, subresource] = writer.split(" ");
  const fieldsV1: Json = {};
  for (const path of paths) {
    let set = fieldsV1;
    for (const part of path.split(" ")) {
      const element = /^([kv]:|\.$)/.test(part) ? part : `f:${part}`;
      set[element] ??= {};
      set = set[element] as Json;
    }
  }
  return { manager, subresource, fieldsV1 };
}

/** Returns the stored object without its managedFields, and the fields that the review names. */
function applied(live: Json, managedFields: ReturnType<typeof by>[], text: Json) {
  const { object, kept } = overlay(
    { ...live, metadata: { ...(live.metadata as Json), managedFields } } as KubeObject,
    { metadata: {}, ...text } as KubeObject,
  );
  const { managedFields: _, ...metadata } = object.metadata;
  const stored: Json = { ...object, metadata: Object.keys(metadata)[0] && metadata };
  return { stored, named: kept.map(({ field, manager }) => `${field} ${manager}`) };
}

const A = 'k:{"name":"a"}';
const B = 'k:{"name":"b"}';

test.each<[string[], "goes" | "stays" | "stays, and is named"]>([
  [["kubun-console"], "goes"],
  [["kubectl-patch"], "goes"],
  [["helm"], "goes"],
  [["k9s"], "goes"],
  [["Mozilla"], "goes"],
  [["kube-controller-manager", "helm"], "goes"],
  [[], "stays"],
  [["kube-controller-manager"], "stays"],
  [["kubelet"], "stays"],
  [["kubectl scale"], "stays"],
  [["keda scale"], "stays"],
  [["tuner"], "stays, and is named"],
  [["kubelet", "tuner"], "stays, and is named"],
])("a field of %j that the text omits %s", (writers, fate) => {
  const managers = [by("helm", "spec a"), ...writers.map((each) => by(each, "spec replicas"))];
  expect(applied({ spec: { a: 1, replicas: 3 } }, managers, { spec: { a: 2 } })).toEqual({
    stored: { spec: { a: 2, replicas: fate === "goes" ? undefined : 3 } },
    named: fate.endsWith("named") ? ["spec.replicas tuner"] : [],
  });
});

test.each([
  ["script", "spec a", false],
  ["script", "spec args", false],
  ["script", `spec containers ${B} image`, false],
  ["script", `spec containers ${B} tty`, true],
  ["script", "spec .", true],
  ["script", "spec resources", true],
  ["script", "spec other deep", true],
  ["script", "metadata labels app", true],
  ["script", "status phase", true],
  ["kube-scheduler", "spec a", true],
])("if %s has also set %p, its omitted field stays: %p", (writer, path, stays) => {
  const containers = [{ name: "a" }, { name: "b", image: "b" }];
  const spec = { a: 1, args: ["-v"], resources: {}, containers };
  const text = { metadata: { labels: { app: "a" } }, spec, status: { phase: "Up" } };
  const live = { ...text, spec: { ...spec, extra: 1 } };
  expect(applied(live, [by(writer, "spec extra", path)], text).stored).toEqual(stays ? live : text);
});

test.each([
  ["kubun-console", false],
  ["helm", false],
  ["kubectl", false],
  ["kubectl-client-side-apply", false],
  ["kubectl-create", false],
  ["kubectl-replace", false],
  ["kubectl-edit", false],
  ["kubectl-label", true],
  ["kubectl-patch", true],
  ["operator", true],
  ["kube-controller-manager", true],
])("the labels, annotations, finalizers and owners of %s stay: %p", (writer, stays) => {
  const metadata = {
    labels: { a: "1" },
    annotations: { a: "1" },
    finalizers: ["a"],
    ownerReferences: [{ uid: "1", name: "a" }],
  };
  const paths = ["labels a", "annotations a", 'finalizers v:"a"', 'ownerReferences k:{"uid":"1"}'];
  const managers = [by(writer, "spec a", ...paths.map((path) => `metadata ${path}`))];
  expect(applied({ metadata, spec: { a: 1 } }, managers, { spec: { a: 2 } })).toEqual({
    stored: { metadata: stays ? metadata : undefined, spec: { a: 2 } },
    named: [],
  });
});

const rolling = { type: "RollingUpdate", rollingUpdate: { maxSurge: 1 } };
const port53 = (protocol: string) => `spec ports k:{"port":53,"protocol":"${protocol}"} port`;

interface Case {
  live: Json;
  managers: ReturnType<typeof by>[];
  text: Json;
  /** The text, unless it is given. */
  stored?: Json;
  named?: string[];
}

const cases: Record<string, Case> = {
  "a selector is replaced as a whole": {
    live: { spec: { selector: { a: "1", b: "1" } } },
    managers: [by("helm", "spec selector")],
    text: { spec: { selector: { a: "2" } } },
  },
  "a map that a manifest has left empty keeps a controller's key": {
    live: { spec: { map: { a: 1 } } },
    managers: [by("helm", "spec map"), by("kubelet", "spec map a")],
    text: { spec: { map: { b: 2 } } },
    stored: { spec: { map: { a: 1, b: 2 } } },
  },
  "annotations that a manifest has left empty keep the server's": {
    live: { metadata: { annotations: { a: "1" } } },
    managers: [by("helm", "metadata annotations")],
    text: { metadata: { annotations: { b: "2" } } },
    stored: { metadata: { annotations: { a: "1", b: "2" } } },
  },
  "a Secret's keys go, whether they were written as data or as stringData": {
    live: { data: { a: "YQ==", b: "Yg==", token: "dA==" } },
    managers: [by("kubectl", "stringData a", "data b")],
    text: { data: { c: "Yw==" } },
    stored: { data: { c: "Yw==", token: "dA==" } },
  },
  "serviceAccount goes with serviceAccountName": {
    live: { spec: { serviceAccount: "a", serviceAccountName: "a" } },
    managers: [by("kubectl", "spec serviceAccountName")],
    text: { spec: {} },
  },
  "resources stay if admission has filled them, and go if a manifest has": {
    live: { spec: { resources: { cpu: 1 }, securityContext: { runAsUser: 1 } } },
    managers: [by("helm", "spec resources", "spec securityContext runAsUser")],
    text: { spec: {} },
    stored: { spec: { resources: { cpu: 1 } } },
  },
  "a probe goes with its defaults": {
    live: { spec: { probe: { port: 80, periodSeconds: 10 } } },
    managers: [by("helm", "spec probe port")],
    text: { spec: {} },
  },
  "an omitted spec keeps the server's fields": {
    live: { spec: { a: 1, podCIDR: "10.0.0.0/24" } },
    managers: [by("helm", "spec a")],
    text: {},
    stored: { spec: { podCIDR: "10.0.0.0/24" } },
  },
  "omitted maps, lists and values at the top go, and leave nothing empty": {
    live: { data: { a: "1" }, roleRef: { name: "a" }, rules: [{ a: 1 }], immutable: false },
    managers: [by("helm", "data a", "roleRef", "rules", "immutable")],
    text: {},
  },
  "a spec that the server stores empty stays": {
    live: { spec: {} },
    managers: [by("helm", "spec .")],
    text: {},
    stored: { spec: {} },
  },
  "null removes a manifest's field, but not the server's": {
    live: { spec: { a: 1, clusterIP: "10.96.0.9" } },
    managers: [by("helm", "spec a")],
    text: { spec: { a: null, clusterIP: null } },
    stored: { spec: { clusterIP: "10.96.0.9" } },
  },
  "a field that the server has dropped is not named": {
    live: { spec: {} },
    managers: [by("tuner", "spec a b")],
    text: { spec: { a: null } },
    stored: { spec: {} },
  },
  "another type drops the defaults of the old one, but not a program's field": {
    live: { spec: { strategy: { ...rolling, tuned: 1 } } },
    managers: [by("tuner", "spec strategy tuned")],
    text: { spec: { strategy: { type: "Recreate" } } },
    stored: { spec: { strategy: { type: "Recreate", tuned: 1 } } },
    named: ["spec.strategy.tuned tuner"],
  },
  "the same type, or none, keeps its defaults": {
    live: { spec: { a: rolling, b: rolling } },
    managers: [by("helm", "spec .")],
    text: { spec: { a: { type: "RollingUpdate" }, b: {} } },
    stored: { spec: { a: rolling, b: rolling } },
  },
  "an object's own type, and a label of that name, drop nothing": {
    live: { metadata: { labels: { type: "a", b: "1" } }, type: "a", data: { token: "dA==" } },
    managers: [by("helm", "type", "metadata labels type")],
    text: { metadata: { labels: { type: "b" } }, type: "b" },
    stored: { metadata: { labels: { type: "b", b: "1" } }, type: "b", data: { token: "dA==" } },
  },
  "a key named constructor goes like any other": {
    live: { data: { constructor: "1", a: "1" } },
    managers: [by("helm", "data constructor", "data a")],
    text: { data: { a: "2" } },
  },
  "a list without keys is the text's": {
    live: { spec: { args: ["-a", "-b"], tolerations: [{ key: "a", effect: "NoExecute" }] } },
    managers: [by("helm", "spec args", "spec tolerations")],
    text: { spec: { args: ["-b"], tolerations: [{ key: "a" }] } },
  },
  "a value of another shape replaces the old one": {
    live: { spec: { a: [1], b: { x: 1 }, c: 1, d: "text" } },
    managers: [by("helm", "spec a v:1", "spec b x", "spec c v:1", "spec d x")],
    text: { spec: { a: "1", b: "1", c: [2], d: { x: 1 } } },
  },
  "an item that admission has added stays in its place, and a manifest's goes": {
    live: { spec: { containers: [{ name: "a" }, { name: "mesh" }, { name: "b" }] } },
    managers: [by("helm", "spec containers .", `spec containers ${A} .`, `spec containers ${B} .`)],
    text: { spec: { containers: [{ name: "a" }, { name: "c" }] } },
    stored: { spec: { containers: [{ name: "a" }, { name: "mesh" }, { name: "c" }] } },
  },
  "an item of admission that the text has too is there once": {
    live: { spec: { containers: [{ name: "mesh", image: "1" }, { name: "a" }] } },
    managers: [by("helm", `spec containers ${A} .`)],
    text: { spec: { containers: [{ name: "a" }, { name: "mesh", image: "2" }] } },
  },
  "a node port follows its port and protocol, which is TCP by default": {
    live: {
      spec: {
        ports: [
          { port: 53, protocol: "UDP", nodePort: 30_001 },
          { port: 53, protocol: "TCP", nodePort: 30_002 },
        ],
      },
    },
    managers: [by("helm", port53("UDP"), port53("TCP"))],
    text: { spec: { ports: [{ port: 53 }, { port: 54, protocol: "UDP" }] } },
    stored: {
      spec: {
        ports: [
          { port: 53, protocol: "TCP", nodePort: 30_002 },
          { port: 54, protocol: "UDP" },
        ],
      },
    },
  },
  "an injected caBundle stays, and is named at its place in the text": {
    live: { webhooks: [{ name: "a", clientConfig: { url: "1", caBundle: "Y2E=" } }] },
    managers: [
      by("helm", `webhooks ${A} clientConfig url`),
      by("cainjector", `webhooks ${A} clientConfig caBundle`),
    ],
    text: { webhooks: [{ name: "b" }, { name: "a", clientConfig: { url: "2" } }] },
    stored: {
      webhooks: [{ name: "b" }, { name: "a", clientConfig: { url: "2", caBundle: "Y2E=" } }],
    },
    named: ["webhooks[1].clientConfig.caBundle cainjector"],
  },
  "of the finalizers, only an earlier manifest's go": {
    live: { metadata: { finalizers: ["old", "operator", "both"] } },
    managers: [
      by("helm", 'metadata finalizers v:"old"'),
      by("operator", 'metadata finalizers v:"operator"', 'metadata finalizers v:"both"'),
    ],
    text: { metadata: { finalizers: ["new", "both"] } },
    stored: { metadata: { finalizers: ["new", "operator", "both"] } },
  },
  "the finalizer that admission has added stays beside the text's": {
    live: { metadata: { finalizers: ["protection"] } },
    managers: [by("helm", "spec a")],
    text: { metadata: { finalizers: ["new"] } },
    stored: { metadata: { finalizers: ["protection", "new"] } },
  },
  "kubectl's record of the last apply stays": {
    live: { metadata: { annotations: { [LAST_APPLIED]: "{}", a: "1" } } },
    managers: [by("kubectl", `metadata annotations ${LAST_APPLIED}`, "metadata annotations a")],
    text: {},
    stored: { metadata: { annotations: { [LAST_APPLIED]: "{}" } } },
  },
  "a status stays, whoever has set it": {
    live: { status: { phase: "Up" } },
    managers: [by("kubectl-patch", "status phase")],
    text: {},
    stored: { status: { phase: "Up" } },
  },
  "an object without managedFields keeps only its metadata and status": {
    live: { metadata: { labels: { a: "1" } }, spec: { a: 1 }, status: { phase: "Up" } },
    managers: [],
    text: { spec: { b: 2 } },
    stored: { metadata: { labels: { a: "1" } }, spec: { b: 2 }, status: { phase: "Up" } },
  },
};

test.each(Object.entries(cases))("%s", (_, { live, managers, text, stored = text, named = [] }) => {
  expect(applied(live, managers, text)).toEqual({ stored, named });
});
