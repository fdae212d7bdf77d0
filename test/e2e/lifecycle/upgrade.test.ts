// A cluster that a released version made, opened by this one.
//
// @peers releases
// @slow-variants containerd
// @long
// @reads src/cluster/model/ src/cluster/spec/ src/cluster/addons/ src/store/wal/
// @reads src/apiserver/storage/ src/runtime/ src/backup/ src/cluster/processes/read-objects.ts
// @reads src/cluster/processes/store-pages.ts src/components/apiserver/explainers.ts
// @reads src/components/model/component-names.ts src/components/model/port-settings.ts
// @reads src/components/model/spec-error.ts src/migrations/kind/10-metrics-relay.ts
// @reads src/kind/kubeadm/admins.ts

import { afterAll, beforeAll, describe, expect, test } from "bun:test";
import { existsSync } from "node:fs";
import { join } from "node:path";
import { kubernetesVersions, releaseOf } from "../../../src/api/version.ts";
import { identifyProcess } from "../../../src/platform/process.ts";
import { containers, exhaustive, hosts, lacks } from "../../../src/testing/needs.ts";
import { eventually } from "../../../src/testing/until.ts";
import { ok, program, run, TestCluster, until } from "../support/cluster.ts";
import { FAILOVER, kubectl, problemsOf, untilHealthy } from "../support/control-plane-hosts.ts";
import { type TestHost, TestNetwork } from "../support/hosts.ts";
import { BOX, buildBox } from "../support/images.ts";
import { machineState } from "../support/machine.ts";
import {
  checkOutRelease,
  PREVIOUS_RELEASE,
  type Release,
  releaseInHistory,
} from "../support/release.ts";
import { root } from "../support/tools.ts";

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
    containerStatuses: {
      containerID: string;
      restartCount: number;
      state: Record<string, { startedAt: string; finishedAt?: string }>;
    }[];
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

for (const released of ["b3dfc06", "597c5941", "f5a6a5db", PREVIOUS_RELEASE]) {
  const inHistory = await releaseInHistory(released);
  describe.skipIf(lacks(inHistory))(`a cluster of ${released}`, () => upgradeTests(released, []));
  describe.skipIf(lacks(inHistory, exhaustive))(
    `in test:all, one of ${released} with three control planes`,
    () => upgradeTests(released, ["--control-planes=3"]),
  );
}

for (const released of ["81ae7b28", "e3175e433"])
  describe.skipIf(lacks(await releaseInHistory(released), exhaustive))(
    `in test:all, a cluster of ${released}`,
    () => upgradeTests(released, []),
  );

function upgradeTests(released: string, flags: readonly string[]): void {
  let release: Release | undefined;
  let cluster: TestCluster;
  let kinds: { namespaced: string; global: string };
  let objects: ApiObject[];
  let pods: Awaited<ReturnType<typeof running>>;

  /** What people stored, without what the cluster says about it. */
  const stored = async (kubectlFlags: readonly string[] = []) => {
    const list = (...args: string[]) =>
      cluster.json<{ items: ApiObject[] }>(["get", ...args, ...kubectlFlags]);
    const [inNamespace, global] = await Promise.all([
      list("-n", "release", kinds.namespaced),
      list("-l", "of=release", kinds.global),
    ]);
    return [...inNamespace.items, ...global.items].map(({ status: _, ...object }) => {
      const { resourceVersion, generation, managedFields, ...metadata } = object.metadata;
      // As upstream, a response may omit an empty string.
      const fields = Object.entries(object).filter(([, value]) => value !== "");
      return { ...(Object.fromEntries(fields) as typeof object), metadata };
    });
  };

  /** Everything that would differ for a pod that was restarted or recreated. */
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

  const backupFile = (): string => join(cluster.dir, "release.backup");
  async function kubun(...args: string[]): Promise<void> {
    const result = await cluster.kubun(args);
    expect(result, result.stderr).toMatchObject({ code: 0 });
  }

  const page = async () => {
    const port = await cluster.kubectl([
      "get",
      "service",
      "hello",
      "-o",
      "jsonpath={.spec.ports[0].nodePort}",
    ]);
    const ip = await cluster.kubectl([
      "get",
      "service",
      "hello",
      "-o",
      "jsonpath={.spec.clusterIP}",
    ]);
    return Promise.all(
      [`127.0.0.1:${port}`, ip].map((host) =>
        ok(["curl", "-sS", "--max-time", "5", `http://${host}/`]),
      ),
    );
  };
  const greetings = [
    expect.stringMatching(/^Hello from hello-/),
    expect.stringMatching(/^Hello from hello-/),
  ];

  beforeAll(async () => {
    release = await checkOutRelease(released);
    cluster = await TestCluster.up(["--nodes=2", ...flags], { program: release.program });
    await buildBox(cluster);
    // To validate, kubectl would parse an OpenAPI document again for each object.
    const everyKind = join(root, "test/e2e/testdata/every-kind.yaml");
    await cluster.kubectl(["create", "--validate=false", "-f", everyKind]);
    if (released === "b3dfc06")
      await cluster.kubectl(["create", "-f", "-"], { stdin: REFUSED_NOW });
    await cluster.kubectl(["create", "-f", "-"], { stdin: PODS });
    await cluster.kubectl(["create", "-f", join(root, "examples/hello")]);
    await cluster.kubectl(["rollout", "status", "deployment/hello", "--timeout=100s"]);
    await cluster.kubectl(["wait", "--for=condition=Complete", "job/done", "--timeout=100s"]);
    await cluster.kubectl(["wait", "--for=condition=Ready", "pod/bare", "--timeout=100s"]);
    expect(await until("the page", page)).toEqual(greetings);

    const names = async (namespaced: boolean) =>
      (
        await cluster.kubectl([
          "api-resources",
          "--verbs=list,create",
          `--namespaced=${namespaced}`,
          "-o",
          "name",
        ])
      )
        .trim()
        .replaceAll("\n", ",");
    kinds = { namespaced: await names(true), global: await names(false) };
    objects = await stored();
    pods = await running();
    if (released === "e3175e433")
      await kubun("backup", backupFile(), `--data-dir=${cluster.dataDir}`);

    const { pid } = cluster.state;
    process.kill(pid, "SIGTERM");
    await until("the released version to end", () => !identifyProcess(pid));
    cluster.program = program;
    await cluster.start();
  });

  afterAll(async () => {
    await cluster?.[Symbol.asyncDispose]();
    await release?.[Symbol.asyncDispose]();
  });

  async function expectEveryObject(): Promise<void> {
    expect(objects.length).toBeGreaterThan(40);
    const now = new Map(
      (await stored()).map((object) => [
        `${object.apiVersion} ${object.kind} ${object.metadata.name}`,
        object,
      ]),
    );
    for (const object of objects)
      expect(now.get(`${object.apiVersion} ${object.kind} ${object.metadata.name}`)).toMatchObject(
        object,
      );
  }

  test("every object keeps its content", expectEveryObject);

  // 0.1.0 hashed a container's spec in another way, so the kubelet takes it for changed.
  const restartsOnce = released === "b3dfc06";
  const outcome = restartsOnce
    ? "each running container restarts once"
    : "no container was restarted";

  test(`${outcome}, and a Job that is done is not run again`, async () => {
    await until(
      "both nodes",
      async () => (await cluster.kubectl(["get", "nodes"])).match(/ Ready /g)?.length === 2,
    );
    if (!restartsOnce) return expect(await running()).toEqual(pods);
    const restarted = [expect.any(String), 1, { running: expect.anything() }];
    const expected = pods.map((pod) =>
      pod.phase === "Running" ? { ...pod, containers: [restarted] } : pod,
    );
    await eventually(async () => expect(await running()).toEqual(expected));
  });

  if (released === "e3175e433")
    test("the backup that the release made is restored with every object", async () => {
      const dataDir = `--data-dir=${join(cluster.dir, "restored")}`;
      const kubeconfig = `--kubeconfig=${join(cluster.dir, "restored.kubeconfig")}`;
      // Beside the original, Services and policies get other addresses.
      const identities = (list: readonly ApiObject[]) =>
        list.map(({ kind, metadata }) => `${kind} ${metadata.name} ${metadata.uid}`);
      await kubun("restore", backupFile(), dataDir);
      try {
        await kubun("up", "--detach", "--control-plane-only", "--port=0", dataDir, kubeconfig);
        expect(identities(await stored([kubeconfig]))).toEqual(
          expect.arrayContaining(identities(objects)),
        );
      } finally {
        await kubun("down", "--purge", dataDir);
      }
    });

  if (released === "597c5941")
    test("it is upgraded to the newest Kubernetes version in steps, with every object and container kept", async () => {
      const up = (version: string) =>
        cluster.kubun(
          ["up", "--detach", `--data-dir=${cluster.dataDir}`, `--kubernetes-version=${version}`],
          { timeout: 180_000 },
        );
      const refusal = (text: string) => ({ stderr: expect.stringContaining(text) });
      expect(await up("1.37")).toMatchObject(refusal("upgrade to 1.36 first"));
      for (const version of kubernetesVersions.slice(kubernetesVersions.indexOf("1.36"))) {
        const r = await up(version);
        expect(r, r.stderr).toMatchObject({ code: 0 });
        expect(await cluster.kubectl(["get", "--raw", "/version"])).toContain(releaseOf(version));
        await until(`both nodes at ${version}`, async () => {
          const lines = (await cluster.kubectl(["get", "nodes", "--no-headers"]))
            .trim()
            .split("\n");
          return (
            lines.length === 2 &&
            lines.every((line) => line.includes(" Ready ") && line.endsWith(releaseOf(version)))
          );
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
    await eventually(async () =>
      expect(await cluster.kubectl(["exec", "bare", "--", "wget", "-qO-", "http://hello"])).toMatch(
        /^Hello from hello-/,
      ),
    );
  });

  test("earlier files, logs and images are kept", async () => {
    expect(await cluster.kubectl(["exec", "bare", "--", "cat", "/scratch/word"])).toBe("kept\n");
    expect(await cluster.kubectl(["logs", "bare"])).toBe("started\n");
    expect(await cluster.kubectl(["logs", "job/done"])).toBe("result\n");
    await cluster.kubectl([
      "run",
      "new",
      `--image=${BOX}`,
      "--image-pull-policy=Never",
      "--restart=Never",
      "--",
      "true",
    ]);
    await cluster.kubectl([
      "wait",
      "--for=jsonpath={.status.phase}=Succeeded",
      "pod/new",
      "--timeout=100s",
    ]);
  });

  test("controllers continue with the existing objects", async () => {
    await cluster.kubectl(["scale", "deployment/hello", "--replicas=4"]);
    await cluster.kubectl(["rollout", "status", "deployment/hello", "--timeout=100s"]);
    const now = (await running()).filter(({ name }) => name.startsWith("hello-"));
    expect(now).toHaveLength(4);
    await cluster.kubectl(["delete", "namespace", "release", "--timeout=100s"]);
  });

  test("down --purge leaves nothing", async () => {
    const { id } = cluster.state;
    const r = await cluster.kubun(["down", "--purge", `--data-dir=${cluster.dataDir}`]);
    expect(r, r.stderr).toMatchObject({ code: 0 });
    expect(existsSync(cluster.dataDir)).toBe(false);
    expect(
      Object.values(machineState())
        .flat()
        .filter((name) => name.includes(id)),
    ).toEqual([]);
  });
}

describe.skipIf(lacks(await releaseInHistory("f5a6a5db"), ...containers, ...hosts, exhaustive))(
  "in test:all, three control plane machines and a worker of f5a6a5db",
  () => {
    const undo = new AsyncDisposableStack();
    let network: TestNetwork;
    let planes: TestHost[];
    let worker: TestHost;
    let before: string;
    const dirOf = (host: TestHost) =>
      `/var/lib/kubun/${host.name === "one" ? "clusters/ha" : "join"}`;
    const podStates = () =>
      kubectl(
        planes[0]!,
        "get pods -o 'jsonpath={..containerID} {..restartCount} {..podIP} {..ready}'",
      );
    const password = (host: TestHost) =>
      kubectl(host, "get secret login -o jsonpath={.data.password} | base64 -d");

    beforeAll(async () => {
      const release = undo.use(await checkOutRelease("f5a6a5db"));
      network = undo.use(await TestNetwork.create());
      planes = [await network.host("one"), await network.host("two"), await network.host("three")];
      worker = await network.host("worker");
      const [one, ...joined] = planes as [TestHost, ...TestHost[]];
      for (const host of [...planes, worker]) host.install(release.program);
      await one.sh(
        "kubun up --name ha --detach --kubernetes-version 1.36 --secrets-encryption --tls-san api.test --kubelet-arg max-pods=42",
      );
      for (const host of joined)
        await host.sh(`${(await one.sh("kubun token create --control-plane")).trim()} --detach`);
      await worker.sh(
        `${(await one.sh("kubun token create")).trim()} --detach --node-label tier=edge`,
      );
      await kubectl(one, "create secret generic login --from-literal password=kept");
      const claim = {
        apiVersion: "v1",
        kind: "PersistentVolumeClaim",
        metadata: { name: "data" },
        spec: { accessModes: ["ReadWriteOnce"], resources: { requests: { storage: "1Mi" } } },
      };
      await kubectl(one, `create -f - <<END\n${JSON.stringify(claim)}\nEND`);
      await one.sh(
        `mkdir -p box/bin; cp $(command -v busybox) box/bin; kubun image build box -t ${BOX}`,
      );
      for (const { name } of [...planes, worker]) {
        const spec = {
          nodeSelector: { "kubernetes.io/hostname": name },
          containers: [
            {
              name,
              image: BOX,
              command: ["/bin/busybox", "sleep", "9999"],
              volumeMounts: [{ name: "v", mountPath: "/v" }],
            },
          ],
          volumes: [
            {
              name: "v",
              ...(name === "one"
                ? { persistentVolumeClaim: { claimName: "data" } }
                : { emptyDir: {} }),
            },
          ],
        };
        await kubectl(one, `run ${name} --image ${BOX} --overrides '${JSON.stringify({ spec })}'`);
      }
      await until(
        "the pods",
        () => kubectl(one, "wait --for=condition=Ready pods --all --timeout=15s"),
        FAILOVER,
      );
      await kubectl(one, "exec one -- /bin/busybox sh -c 'echo kept >/v/word'");
      before = await podStates();
      for (const host of planes.slice(0, 2)) await host.sh("kubun backup saved.backup --volumes");
    }, 900_000);

    afterAll(() => undo.disposeAsync());

    test("go to this version one at a time, with their settings and the same containers", async () => {
      for (const host of [...planes, worker]) {
        const config = async () =>
          host === worker ? {} : JSON.parse(await host.sh("kubun config -o json"));
        const [settings, { pid }] = [
          await config(),
          JSON.parse(await host.sh(`cat ${dirOf(host)}/cluster.json`)),
        ];
        await host.sh(`kill ${pid}; while [ -e /proc/${pid}/fd/0 ]; do sleep 0.1; done`);
        host.install(program);
        await host.sh(`kubun ${host.name === "one" ? "up --name ha" : "join"} --detach`);
        expect(await config()).toMatchObject(settings);
        await untilHealthy(planes);
      }
      for (const { name } of [...planes, worker])
        await until(`exec on ${name}`, () =>
          kubectl(planes[2]!, `exec ${name} -- /bin/busybox hostname`),
        );
      expect(await podStates()).toBe(before);
      expect(await Promise.all(planes.map(password))).toEqual(["kept", "kept", "kept"]);
      expect(
        await kubectl(planes[0]!, "get nodes -l tier=edge -o jsonpath={..capacity.pods}"),
      ).toBe("42");
    }, 900_000);

    test("597c5941 refuses the worker's directory", async () => {
      await using earlier = await checkOutRelease("597c5941");
      expect(
        (await worker.run([...earlier.program, "up", "--detach", `--data-dir=${dirOf(worker)}`]))
          .stderr,
      ).toContain("written by a newer version of kubun");
    });

    test("without a quorum, an upgrade is refused before anything stops", async () => {
      const [one, ...others] = planes as [TestHost, ...TestHost[]];
      for (const host of others) await host[Symbol.asyncDispose]();
      await until(
        "the lost quorum",
        async () => (await problemsOf(one)).includes("QuorumLost"),
        FAILOVER,
      );
      const { stderr } = await one.run([
        "kubun",
        "up",
        "--name=ha",
        "--detach",
        "--kubernetes-version=1.37",
      ]);
      expect(stderr).toMatch(/QuorumLost.*is still running/s);
    });

    test.each([0, 1])(
      "that release's backup of control plane %d restores on another machine",
      async (index) => {
        await Promise.all([...planes, worker].map((host) => host[Symbol.asyncDispose]()));
        await using host = await network.host(`new${index}`);
        await host.sh(
          `kubun restore ${planes[index]!.home}/saved.backup --name ha; kubun up --name ha --detach`,
        );
        expect(await password(host)).toBe("kept");
        expect(await kubectl(host, "get pods -o jsonpath={.items[*].metadata.name}")).toBe(
          "one three two worker",
        );
        expect(JSON.parse(await host.sh("kubun config -o json")).apiServer).toMatchObject({
          secretsEncryption: true,
          tlsSANs: ["api.test"],
        });
        if (index === 0)
          expect(await host.sh("cat /var/lib/kubun/clusters/ha/node/volumes/*/word")).toBe(
            "kept\n",
          );
      },
    );
  },
);
