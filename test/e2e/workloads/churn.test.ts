// Creates and deletes applications, as CI systems do.
import { expect, test } from "bun:test";
import { readdirSync, readFileSync } from "node:fs";
import { join } from "node:path";
import { isExhaustive } from "../../../src/testing/needs.ts";
import { TestCluster, until } from "../support/cluster.ts";
import { BOX, buildBox } from "../support/images.ts";

const rounds = Number(process.env.KUBUN_CASES ?? (isExhaustive ? 30 : 2));
const GROUP = "churn.example.com";

const application = (name: string): string => `
{apiVersion: v1, kind: Namespace, metadata: {name: ${name}}}
---
{apiVersion: apiextensions.k8s.io/v1, kind: CustomResourceDefinition, metadata: {name: widgets.${name}.${GROUP}}, spec: {
  group: ${name}.${GROUP}, scope: Namespaced, names: {plural: widgets, kind: Widget},
  versions: [{name: v1, served: true, storage: true, schema: {openAPIV3Schema: {type: object}}}]}}
---
{apiVersion: apps/v1, kind: Deployment, metadata: {name: web}, spec: {replicas: 2, selector: {matchLabels: {app: web}}, template: {
  metadata: {labels: {app: web}}, spec: {
    volumes: [{name: data, persistentVolumeClaim: {claimName: web}}, {name: page, secret: {secretName: web}}],
    containers: [{name: c, image: "${BOX}", readinessProbe: {httpGet: {port: 80}, periodSeconds: 1},
      command: [sh, -c, "trap exit TERM; echo started; busybox httpd -f -h /page & wait"],
      volumeMounts: [{name: data, mountPath: /data}, {name: page, mountPath: /page}]}]}}}}
---
{apiVersion: v1, kind: PersistentVolumeClaim, metadata: {name: web}, spec: {accessModes: [ReadWriteOnce], resources: {requests: {storage: 1Mi}}}}
---
{apiVersion: v1, kind: Secret, metadata: {name: web}, stringData: {index.html: hello}}
---
{apiVersion: v1, kind: Service, metadata: {name: web}, spec: {selector: {app: web}, ports: [{port: 80}]}}
---
{apiVersion: networking.k8s.io/v1, kind: NetworkPolicy, metadata: {name: web}, spec: {podSelector: {}, ingress: [{ports: [{port: 80}]}]}}
---
{apiVersion: networking.k8s.io/v1, kind: Ingress, metadata: {name: web}, spec: {rules: [{host: ${name}.localhost, http: {paths: [
  {path: /, pathType: Prefix, backend: {service: {name: web, port: {number: 80}}}}]}}]}}`;

/** @param isAbandoned the application is deleted while it starts */
async function round(cluster: TestCluster, name: string, isAbandoned: boolean): Promise<void> {
  const kubectl = (args: string, stdin?: string): Promise<string> =>
    cluster.kubectl(["-n", name, ...args.split(" ")], { stdin });
  await kubectl("create --validate=false -f -", `---${application(name)}`);
  if (!isAbandoned) {
    await kubectl("rollout status deployment/web");
    await kubectl(
      "create --validate=false -f -",
      `---\n{apiVersion: ${name}.${GROUP}/v1, kind: Widget, metadata: {name: one}}`,
    );
    await until(
      "the Service to answer",
      async () => (await kubectl("exec deployment/web -- wget -qO- web")) === "hello",
    );
    expect(await kubectl("logs deployment/web")).toBe("started\n");
    expect(await kubectl("get --raw /metrics")).toContain(`${name}.${GROUP}`);
  }
  await kubectl(`delete namespace/${name} crd/widgets.${name}.${GROUP} --wait=false`);
}

test(
  "a healthy cluster under churn logs no error, and keeps no metric series of deleted CRDs",
  async () => {
    await using cluster = await TestCluster.up(isExhaustive ? ["--nodes=2"] : []);
    await buildBox(cluster);
    for (let i = 0; i < rounds; i++) await round(cluster, `churn-${i}`, i % 3 === 1);
    await until(
      "all to be deleted",
      async () => !(await cluster.kubectl(["get", "namespaces,crds,pv"])).includes("churn"),
    );

    const dir = join(cluster.dataDir, "log");
    const lines = readdirSync(dir).flatMap((file) =>
      readFileSync(join(dir, file), "utf8").split("\n"),
    );
    expect(lines.some((line) => /^I\d{4} /.test(line))).toBe(true);
    // Other warnings can be about the machine, such as that it is busy.
    expect(lines.filter((line) => /^E\d{4} |Another program/.test(line))).toEqual([]);
    await until("the series to be removed", async () => {
      const left = (await cluster.kubectl(["get", "--raw", "/metrics"]))
        .split("\n")
        .filter((line) => line.includes(GROUP));
      if (left.length > 0) throw new Error(left.slice(0, 10).join("\n"));
      return true;
    });
  },
  300_000 + 20_000 * rounds,
);
