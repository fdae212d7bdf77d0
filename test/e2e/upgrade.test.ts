// A cluster that a released version made, opened by this one.

import { afterAll, beforeAll, describe, expect, test } from "bun:test";
import { existsSync } from "node:fs";
import { join } from "node:path";
import { kubernetesVersions, releaseOf } from "../../src/api/version.ts";
import { identify } from "../../src/platform/process.ts";
import { exhaustive, lacks } from "../../src/testing/needs.ts";
import { ok, program, run, TestCluster, until } from "./support/cluster.ts";
import { BOX, buildBox } from "./support/images.ts";
import { machineState } from "./support/machine.ts";
import { checkOutRelease, type Release, releaseInHistory, releases } from "./support/release.ts";
import { root } from "./support/tools.ts";

interface ApiObject {
  apiVersion: string;
  kind: string;
  metadata: Record<string, unknown> & { namespace?: string; name: string };
  status?: unknown;
}

interface Pod extends ApiObject {
  metadata: { name: string; uid: string; creationTimestamp: string };
  status: {
    phase: string;
    podIP: string;
    startTime: string;
    containerStatuses: { containerID: string; restartCount: number; state: Record<string, { startedAt: string; finishedAt?: string }> }[];
  };
}

/** Objects that this version may refuse, because the first release took what upstream doesn't. */
const REFUSED_NOW = `
apiVersion: batch/v1
kind: CronJob
metadata: { name: nowhere, namespace: release }
spec:
  schedule: "60 * * * *"
  timeZone: Europe/Atlantis
  jobTemplate: { spec: { template: { spec: { restartPolicy: Never, containers: [{ name: a, image: none.invalid/a }] } } } }
`;

const PODS = `
apiVersion: v1
kind: Pod
metadata: { name: bare }
spec:
  containers:
    - name: box
      image: ${BOX}
      imagePullPolicy: Never
      command: [sh, -c, "echo kept > /scratch/word; echo started; while :; do sleep 1; done"]
      volumeMounts: [{ name: scratch, mountPath: /scratch }]
  terminationGracePeriodSeconds: 1
  volumes: [{ name: scratch, emptyDir: {} }]
---
apiVersion: batch/v1
kind: Job
metadata: { name: done }
spec:
  template:
    spec:
      restartPolicy: Never
      containers: [{ name: box, image: ${BOX}, imagePullPolicy: Never, command: [echo, result] }]
`;

for (const released of [releases.first, releases.second]) {
  const inHistory = await releaseInHistory(released);
  describe.skipIf(lacks(inHistory))(`a cluster of ${released}`, () => upgradeTests(released, []));
  describe.skipIf(lacks(inHistory, exhaustive))(`in test:all, one of ${released} with three control planes`, () =>
    upgradeTests(released, ["--control-planes=3"]),
  );
}

describe.skipIf(lacks(await releaseInHistory(releases.latest), exhaustive))(`in test:all, a cluster of ${releases.latest}`, () =>
  upgradeTests(releases.latest, []),
);

function upgradeTests(released: string, flags: readonly string[]): void {
  let release: Release | undefined;
  let cluster: TestCluster;
  let kinds: { namespaced: string; global: string };
  let objects: ApiObject[];
  let pods: Awaited<ReturnType<typeof running>>;

  /** What people stored, without what the cluster says about it. */
  const stored = async () => {
    const [inNamespace, global] = await Promise.all([
      cluster.json<{ items: ApiObject[] }>(["get", "-n", "release", kinds.namespaced]),
      cluster.json<{ items: ApiObject[] }>(["get", "-l", "of=release", kinds.global]),
    ]);
    return [...inNamespace.items, ...global.items].map(({ status: _, ...object }) => {
      const { resourceVersion, generation, managedFields, ...metadata } = object.metadata;
      return { ...object, metadata };
    });
  };

  /** Everything by which a pod that was restarted or made anew differs. */
  const running = async () =>
    (await cluster.json<{ items: Pod[] }>(["get", "pods"])).items.map(({ metadata, status }) => ({
      name: metadata.name,
      uid: metadata.uid,
      created: metadata.creationTimestamp,
      phase: status.phase,
      ip: status.podIP,
      started: status.startTime,
      containers: status.containerStatuses.map((c) => [c.containerID, c.restartCount, c.state]),
    }));

  const page = async () => {
    const port = await cluster.kubectl(["get", "service", "hello", "-o", "jsonpath={.spec.ports[0].nodePort}"]);
    const ip = await cluster.kubectl(["get", "service", "hello", "-o", "jsonpath={.spec.clusterIP}"]);
    return Promise.all([`127.0.0.1:${port}`, ip].map((host) => ok(["curl", "-sS", "--max-time", "5", `http://${host}/`])));
  };
  const greetings = [expect.stringMatching(/^Hello from hello-/), expect.stringMatching(/^Hello from hello-/)];

  beforeAll(async () => {
    release = await checkOutRelease(released);
    cluster = await TestCluster.up(["--nodes=2", ...flags], { program: release.program });
    await buildBox(cluster);
    await cluster.kubectl(["create", "-f", join(root, "test/e2e/testdata/every-kind.yaml")]);
    if (released === releases.first) await cluster.kubectl(["create", "-f", "-"], { stdin: REFUSED_NOW });
    await cluster.kubectl(["create", "-f", "-"], { stdin: PODS });
    await cluster.kubectl(["create", "-f", join(root, "examples/hello")]);
    await cluster.kubectl(["rollout", "status", "deployment/hello", "--timeout=60s"]);
    await cluster.kubectl(["wait", "--for=condition=Complete", "job/done", "--timeout=60s"]);
    await cluster.kubectl(["wait", "--for=condition=Ready", "pod/bare", "--timeout=60s"]);
    expect(await until("the page", page)).toEqual(greetings);

    const names = async (namespaced: boolean) =>
      (await cluster.kubectl(["api-resources", "--verbs=list,create", `--namespaced=${namespaced}`, "-o", "name"]))
        .trim()
        .replaceAll("\n", ",");
    kinds = { namespaced: await names(true), global: await names(false) };
    objects = await stored();
    pods = await running();

    const { pid } = cluster.state;
    process.kill(pid, "SIGTERM");
    await until("the released version to end", () => !identify(pid));
    cluster.program = program;
    await cluster.start();
  }, 300_000);

  afterAll(async () => {
    await cluster?.[Symbol.asyncDispose]();
    await release?.[Symbol.asyncDispose]();
  }, 60_000);

  async function expectEveryObject(): Promise<void> {
    expect(objects.length).toBeGreaterThan(40);
    const now = new Map((await stored()).map((object) => [`${object.apiVersion} ${object.kind} ${object.metadata.name}`, object]));
    for (const object of objects) expect(now.get(`${object.apiVersion} ${object.kind} ${object.metadata.name}`)).toMatchObject(object);
  }

  test("every object is there with its content", expectEveryObject);

  test("no container was restarted, and a Job that is done is not run again", async () => {
    await until("both nodes", async () => (await cluster.kubectl(["get", "nodes"])).match(/ Ready /g)?.length === 2);
    expect(await running()).toEqual(pods);
  });

  if (released === releases.second)
    test("it is upgraded to the newest Kubernetes version in steps, with every object and container kept", async () => {
      const up = (version: string) =>
        cluster.kubun(["up", "--detach", `--data-dir=${cluster.dataDir}`, `--kubernetes-version=${version}`], { timeout: 180_000 });
      const refusal = (text: string) => ({ stderr: expect.stringContaining(text) });
      expect(await up("1.37")).toMatchObject(refusal("upgrade to 1.36 first"));
      for (const version of kubernetesVersions.slice(1)) {
        const r = await up(version);
        expect(r, r.stderr).toMatchObject({ code: 0 });
        expect(await cluster.kubectl(["get", "--raw", "/version"])).toContain(releaseOf(version));
        await until(`both nodes at ${version}`, async () => {
          const lines = (await cluster.kubectl(["get", "nodes", "--no-headers"])).trim().split("\n");
          return lines.length === 2 && lines.every((line) => line.includes(" Ready ") && line.endsWith(releaseOf(version)));
        });
      }
      await expectEveryObject();
      expect(await running()).toEqual(pods);
      expect(await up("1.36")).toMatchObject(refusal("cannot be downgraded"));
      const earlier = await run([...release!.program, "status", `--data-dir=${cluster.dataDir}`]);
      expect(earlier).toMatchObject(refusal("written by a newer version of kubun"));
    }, 600_000);

  test("the Service answers, from outside and by its name from a pod of before", async () => {
    expect(await until("the page", page)).toEqual(greetings);
    expect(await cluster.kubectl(["exec", "bare", "--", "wget", "-qO-", "http://hello"])).toMatch(/^Hello from hello-/);
  });

  test("files, logs and images of before are there", async () => {
    expect(await cluster.kubectl(["exec", "bare", "--", "cat", "/scratch/word"])).toBe("kept\n");
    expect(await cluster.kubectl(["logs", "bare"])).toBe("started\n");
    expect(await cluster.kubectl(["logs", "job/done"])).toBe("result\n");
    await cluster.kubectl(["run", "new", `--image=${BOX}`, "--image-pull-policy=Never", "--restart=Never", "--", "true"]);
    await cluster.kubectl(["wait", "--for=jsonpath={.status.phase}=Succeeded", "pod/new", "--timeout=30s"]);
  });

  test("controllers go on with what they have", async () => {
    await cluster.kubectl(["scale", "deployment/hello", "--replicas=4"]);
    await cluster.kubectl(["rollout", "status", "deployment/hello", "--timeout=60s"]);
    const now = (await running()).filter(({ name }) => name.startsWith("hello-"));
    expect(now).toHaveLength(4);
    await cluster.kubectl(["delete", "namespace", "release", "--timeout=60s"], { timeout: 70_000 });
  });

  test("down --purge leaves nothing", async () => {
    const { id } = cluster.state;
    const r = await cluster.kubun(["down", "--purge", `--data-dir=${cluster.dataDir}`], { timeout: 60_000 });
    expect(r, r.stderr).toMatchObject({ code: 0 });
    expect(existsSync(cluster.dataDir)).toBe(false);
    expect(
      Object.values(machineState())
        .flat()
        .filter((name) => name.includes(id)),
    ).toEqual([]);
  });
}
