import { expect, test } from "bun:test";
import { contextName } from "../credentials/kubeconfig/kubeconfig.ts";
import type { ClusterFile } from "../model/cluster-file.ts";
import { parseClusterName } from "../model/cluster-name.ts";
import type { KnownCluster } from "./catalog.ts";
import { findByName, inferCluster, inferClusterToStop, otherContextWarning } from "./select.ts";

const known = (
  name: string | undefined,
  state: KnownCluster["state"],
  port: number,
): KnownCluster => ({
  name,
  state,
  id: `0000${port}`,
  path: `/data/${port}`,
  cluster: { server: `https://127.0.0.1:${port}` } as ClusterFile,
});
const context = (cluster: string, server: string) => ({ name: "any", cluster, server });

const [dev, ci, plain] = [
  known("dev", "running", 6443),
  known("ci", "stopped", 6444),
  known(undefined, "running", 6445),
];

test("kubectl's current context selects a cluster, even a stopped one", () => {
  expect(inferCluster([dev, ci, plain], context("kubun-ci", "https://127.0.0.1:6444"))).toBe(ci);
  expect(
    inferCluster([dev, ci, plain], context(contextName(plain.path), "https://127.0.0.1:6445")),
  ).toBe(plain);
  expect(inferCluster([dev, ci, plain], context("renamed", "https://127.0.0.1:6443"))).toBe(dev);
});

test("a context of the same name that leads to another machine selects nothing", () => {
  expect(inferCluster([ci], context("kubun-ci", "https://192.0.2.7:6444"))).toBeUndefined();
});

test("without a context it is the installed cluster, and then the only one running", () => {
  expect(inferCluster([dev, ci, plain], undefined, ci.path)).toBe(ci);
  expect(inferCluster([dev, ci], context("production", "https://192.0.2.7"))).toBe(dev);
  expect(inferCluster([ci], undefined)).toBeUndefined();
});

test("several running clusters are an error that names the flag for each", () => {
  expect(() => inferCluster([dev, ci, plain], undefined)).toThrow(
    "2 clusters are running; choose one with --name dev or --data-dir /data/6445",
  );
});

test("a name selects the cluster before an orphan of that name, and an ID selects any", () => {
  const orphan = known("dev", "orphaned", 6446);
  expect(findByName([orphan, dev], "dev")).toBe(dev);
  expect(findByName([orphan, dev], "00006446")).toBe(orphan);
});

test.each(["", ".", "..", "../etc", "a/b", "-a", "a-", "Dev", "a b", "a\n", "a".repeat(64)])(
  "%j is not a cluster name",
  (name) => {
    expect(() => parseClusterName(name)).toThrow("must be at most 63");
  },
);

test("an unnamed cluster of another directory is not stopped because it is the only one running", () => {
  expect(inferClusterToStop([plain], undefined, "/installed")).toBeUndefined();
  expect(inferClusterToStop([plain], undefined, plain.path)).toBe(plain);
  expect(
    inferClusterToStop(
      [plain],
      context(contextName(plain.path), "https://127.0.0.1:6445"),
      "/installed",
    ),
  ).toBe(plain);
  expect(inferClusterToStop([dev], undefined, "/installed")).toBe(dev);
  expect(() => inferClusterToStop([dev, plain], undefined, "/installed")).toThrow(
    "2 clusters are running",
  );
});

test("stopping the only running cluster warns if kubectl's context is another", () => {
  const warning = (current?: ReturnType<typeof context>) =>
    otherContextWarning([dev, ci], current, dev.path);
  expect(warning(context("production", "https://192.0.2.7"))).toMatch(/context any .*--name dev/);
  expect(warning(context("kubun-dev", "https://127.0.0.1:6443"))).toBeUndefined();
  expect(warning()).toBeUndefined();
});
