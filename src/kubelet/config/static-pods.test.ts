import { expect, test } from "bun:test";
import { mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { logger } from "../../platform/log.ts";
import { defaultGates } from "../../testing/default-version.ts";
import { RunningClock } from "../../testing/running-clock.ts";
import { staticPod } from "./static-pod.ts";
import { StaticPods } from "./static-pods.ts";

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
