// Manifests of workloads for tests. The pods of each have the label `app`.

export const podSpec = (more: object = {}): object => ({
  containers: [{ name: "c", image: "app:1" }],
  ...more,
});

export function workload(kind: string, name: string, spec: object = {}, pod: object = {}): object {
  const labels = { app: kind.toLowerCase() };
  const template = {
    metadata: { labels },
    spec: podSpec({ ...(kind === "Job" && { restartPolicy: "Never" }), ...pod }),
  };
  const common = { kind, metadata: { name }, spec: { template, ...spec } };
  if (kind === "Job") return { apiVersion: "batch/v1", ...common };
  if (kind === "ReplicationController") return { apiVersion: "v1", ...common };
  return {
    apiVersion: "apps/v1",
    ...common,
    spec: { selector: { matchLabels: labels }, ...common.spec },
  };
}

export const manifest = (type: string, name: string, spec: object): object => ({
  apiVersion: type.slice(0, type.lastIndexOf("/")),
  kind: type.slice(type.lastIndexOf("/") + 1),
  metadata: { name },
  spec,
});

export const claimSpec = {
  accessModes: ["ReadWriteOnce"],
  resources: { requests: { storage: "1Gi" } },
};
