// The objects of an application as a chart installs them, in and outside its namespace.
import type { KubeObject } from "../../../../src/api/object.ts";

export const NAMESPACE = "shop";
export const LABEL = "generated";
const RBAC = "rbac.authorization.k8s.io";

export interface Item {
  /** As kubectl and `restore` take it. */
  name: string;
  object: KubeObject;
  /** Without these, it does not do its job. */
  needs: string[];
  isOutside: boolean;
}

const outsideKinds = /^(Cluster|Priority|Runtime|Custom)/;

function item(apiVersion: string, kind: string, name: string, rest: object, ...needs: string[]) {
  const isOutside = outsideKinds.test(kind);
  const metadata = { name, namespace: isOutside ? undefined : NAMESPACE, labels: { [LABEL]: "1" } };
  const object = { apiVersion, kind, metadata, ...rest };
  return { name: `${kind.toLowerCase()}/${name}`, object, needs, isOutside };
}

function workload(name: string, script: string, pod: object, rest: object = {}): object {
  const args = ["-e", `${script}; setInterval(() => {}, 1e6)`];
  const volumeMounts = [{ name: "data", mountPath: "/data" }];
  const containers = [{ name, image: "kubun.dev/bun", args, volumeMounts }];
  const spec = { terminationGracePeriodSeconds: 0, containers, ...pod };
  const template = { metadata: { labels: { name } }, spec };
  return { spec: { selector: { matchLabels: { name } }, template, ...rest } };
}

/** Its PVC is data-db-NODE-0. It prefers that node, which another cluster may lack. */
function database(node: string): Item {
  const matchExpressions = [{ key: "kubernetes.io/hostname", operator: "In", values: [node] }];
  const preferred = [{ weight: 100, preference: { matchExpressions } }];
  const affinity = { nodeAffinity: { preferredDuringSchedulingIgnoredDuringExecution: preferred } };
  const claim = {
    metadata: { name: "data", labels: { [LABEL]: "1" } },
    spec: { accessModes: ["ReadWriteOnce"], resources: { requests: { storage: "1Mi" } } },
  };
  const rest = workload(`db-${node}`, "", { affinity }, { volumeClaimTemplates: [claim] });
  return item("apps/v1", "StatefulSet", `db-${node}`, rest, claimOn(node));
}

export const claimOn = (node: string): string => `persistentvolumeclaim/data-db-${node}-0`;

/** A CRD whose objects have this one field. */
export function definitionWith(field: string): Item {
  const spec = { type: "object", properties: { [field]: { type: "integer" } } };
  const schema = { openAPIV3Schema: { type: "object", properties: { spec } } };
  return item("apiextensions.k8s.io/v1", "CustomResourceDefinition", "tills.example.com", {
    spec: {
      group: "example.com",
      scope: "Namespaced",
      names: { kind: "Till", plural: "tills" },
      versions: [{ name: "v1", served: true, storage: true, schema }],
    },
  });
}

/** @param hostPath where each pod of the Deployment writer creates a file */
export function application(nodes: readonly string[], hostPath: string): Item[] {
  const roleRef = { apiGroup: RBAC, kind: "ClusterRole", name: "reader" };
  const idle = {
    priorityClassName: "high",
    runtimeClassName: "own",
    serviceAccountName: "robot",
    volumes: [{ name: "data", secret: { secretName: "password" } }],
  };
  const writer = {
    nodeSelector: { "kubernetes.io/hostname": nodes[0] },
    volumes: [{ name: "data", hostPath: { path: hostPath } }],
  };
  const script = "fs.writeFileSync('/data/' + crypto.randomUUID(), '')";
  const job = { restartPolicy: "Never", containers: [{ name: "a", image: "kubun.dev/bun" }] };
  return [
    definitionWith("size"),
    item("scheduling.k8s.io/v1", "PriorityClass", "high", { value: 1000 }),
    item("node.k8s.io/v1", "RuntimeClass", "own", { handler: "runc" }),
    item(`${RBAC}/v1`, "ClusterRole", "reader", {
      rules: [{ apiGroups: [""], resources: ["secrets"], verbs: ["get"] }],
    }),
    item(
      `${RBAC}/v1`,
      "ClusterRoleBinding",
      "robot",
      { roleRef, subjects: [{ kind: "ServiceAccount", name: "robot", namespace: NAMESPACE }] },
      "clusterrole/reader",
      "serviceaccount/robot",
    ),
    item(
      `${RBAC}/v1`,
      "RoleBinding",
      "contractor",
      { roleRef, subjects: [{ kind: "User", name: "contractor" }] },
      "clusterrole/reader",
    ),
    item("v1", "ServiceAccount", "robot", {}, "clusterrolebinding/robot"),
    item("v1", "ConfigMap", "prices", { data: { tea: "3" } }),
    item("v1", "Secret", "password", { stringData: { word: "hello" } }),
    item("v1", "Service", "web", { spec: { type: "NodePort", ports: [{ port: 80 }] } }),
    item("example.com/v1", "Till", "main", { spec: { size: 3 } }, definitionWith("").name),
    item("batch/v1", "CronJob", "report", {
      spec: { schedule: "0 0 29 2 *", jobTemplate: { spec: { template: { spec: job } } } },
    }),
    item(
      "apps/v1",
      "Deployment",
      "idle",
      workload("idle", "", idle, { replicas: 0 }),
      ...["priorityclass/high", "runtimeclass/own", "serviceaccount/robot", "secret/password"],
    ),
    item("apps/v1", "Deployment", "writer", workload("writer", script, writer)),
    ...nodes.map(database),
  ];
}
