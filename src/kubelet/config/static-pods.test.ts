import { expect, test } from "bun:test";
import { mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { basename, join } from "node:path";
import { logger } from "../../platform/log.ts";
import { defaultGates } from "../../testing/default-version.ts";
import { RunningClock } from "../../testing/running-clock.ts";
import { until } from "../../testing/until.ts";
import { staticPod } from "./static-pod.ts";
import { StaticPods, type StaticPodsOptions } from "./static-pods.ts";

const file = (metadata: object, spec: object = {}) => ({
  apiVersion: "v1",
  kind: "Pod",
  metadata: { name: "s", ...metadata },
  spec: {
    containers: [
      {
        name: "c",
        image: "i",
        ports: [{ containerPort: 80 }],
        livenessProbe: { httpGet: { port: 80 } },
      },
    ],
    ...spec,
  },
});

test("a static pod is validated, because its names become directory names", () => {
  expect(staticPod(file({}), "n1", "s.yaml", defaultGates).metadata.name).toBe("s-n1");
  const refusals = [
    [
      file({ name: "../../home" }),
      's.yaml: invalid pod: metadata.name: Invalid value: "../../home-n1"',
    ],
    [file({ uid: "../up" }), "invalid pod: metadata.uid"],
    [file({ namespace: "../up" }), "invalid pod: metadata.namespace"],
    [
      file({}, { volumes: [{ name: "../../v", emptyDir: {} }] }),
      "invalid pod: spec.volumes[0].name",
    ],
    [
      file({}, { containers: [{ name: "..", image: "i" }] }),
      "invalid pod: spec.containers[0].name",
    ],
    [
      file({}, { volumes: [{ name: "v", secret: { secretName: "a" } }] }),
      "static pods may not reference secrets",
    ],
  ] as const;
  for (const [pod, message] of refusals)
    expect(() => staticPod(pod, "n1", "s.yaml", defaultGates)).toThrow(message);
});

test("changes are still seen after a failed read of the manifests", async () => {
  const path = mkdtempSync(join(tmpdir(), "static-pods-"));
  const seen: string[] = [];
  const errors: string[] = [];
  const { promise: failed, resolve: fail } = Promise.withResolvers<void>();
  const { promise: put, resolve: done } = Promise.withResolvers<void>();
  using clock = new RunningClock();
  const files = new StaticPods({
    gates: defaultGates,
    path,
    nodeName: "n1",
    log: {
      ...logger("kubelet"),
      error: (_, error) => {
        errors.push(String(error));
        fail();
      },
    },
    put: (pod) => {
      if (errors.length === 0) throw new Error("too many open files");
      seen.push(pod.metadata.name!);
      if (seen.length === 2) done();
    },
    delete() {},
    clock,
  });
  try {
    await files.start();
    writeFileSync(join(path, "a.yaml"), JSON.stringify(file({ name: "a" })));
    await failed;
    writeFileSync(join(path, "b.yaml"), JSON.stringify(file({ name: "b" })));
    await put;
    expect([errors, seen.sort()]).toEqual([["Error: too many open files"], ["a-n1", "b-n1"]]);
  } finally {
    files.stop();
    rmSync(path, { recursive: true, force: true });
  }
});

test("a static pod's UID is that of release 0.8.0", () => {
  expect(staticPod(file({}), "n1", "/m/s.yaml", defaultGates).metadata.uid).toBe(
    "846cb589cb4ca6f4d3d3ba0f978b9f6d",
  );
});

/** A directory of manifests of one pod, which differ in a label. */
function manifestDirectory(stack: DisposableStack) {
  const path = mkdtempSync(join(tmpdir(), "static-pods-"));
  stack.defer(() => rmSync(path, { recursive: true }));
  const manifest = (version: string) => file({ labels: { version } });
  const write = (name: string, version: string): void =>
    writeFileSync(join(path, name), JSON.stringify(manifest(version)));
  const uidOf = (name: string, version: string): string =>
    staticPod(manifest(version), "n1", join(path, name), defaultGates).metadata.uid!;
  const start = async (options: Partial<StaticPodsOptions> = {}) => {
    const changes: string[] = [];
    const reports: string[] = [];
    const files = new StaticPods({
      gates: defaultGates,
      path,
      nodeName: "n1",
      log: logger("kubelet"),
      clock: stack.use(new RunningClock()),
      outlastsWrites: true,
      put: (pod) => changes.push(`put ${pod.metadata.uid}`),
      delete: (pod) => changes.push(`delete ${pod.metadata.uid}`),
      onOverridden: (_, { used, ignored }) =>
        reports.push(`${basename(used)} over ${basename(ignored)}`),
      ...options,
    });
    stack.defer(() => files.stop());
    await files.start();
    return { changes, reports };
  };
  return { path, write, uidOf, start };
}

test("a copy of a manifest restarts no pod, and each edit that it hides is reported", async () => {
  using stack = new DisposableStack();
  const { path, write, uidOf, start } = manifestDirectory(stack);
  const first = uidOf("a.yaml", "1");
  write("a.yaml", "1");
  const { changes, reports } = await start();
  write("a.yaml.bak", "1");
  await until("the report of the copy", () => reports.length === 1);
  write("a.yaml", "2");
  await until("the report of the edit", () => reports.length === 2);
  write("0.yaml", "1");
  await until("the report of another copy", () => reports.length === 3);
  expect(reports).toEqual(["a", "a", "0"].map((name) => `a.yaml.bak over ${name}.yaml`));
  expect(changes).toEqual([`put ${first}`]);
  rmSync(join(path, "0.yaml"));
  // A read that is under way may have seen that file, and must end before the copy goes.
  write("a.yaml", "3");
  await until("the report of another edit", () => reports.length === 4);
  rmSync(join(path, "a.yaml.bak"));
  await until("the edit", () => changes.length === 3);
  expect(changes.slice(1)).toEqual([`delete ${first}`, `put ${uidOf("a.yaml", "3")}`]);
});

test.each([
  ["the original", "a.yaml"],
  ["the copy", "a.yaml.bak"],
  ["a file that was edited since", "0.yaml"],
  ["a file that is invalid now", "broken.yaml"],
])("after a restart, a running pod keeps the UID that it has from %s", async (_, name) => {
  using stack = new DisposableStack();
  const { path, write, uidOf, start } = manifestDirectory(stack);
  write("0.yaml", "2");
  write("a.yaml", "1");
  write("a.yaml.bak", "1");
  writeFileSync(join(path, "broken.yaml"), "foo: [");
  const uid = uidOf(name, "1");
  const { changes } = await start({ isRunning: (pod) => pod.metadata.uid === uid });
  expect(changes).toEqual([`put ${uid}`]);
});
