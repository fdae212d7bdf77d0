// The life of the guide's operator in pods: it replaces an earlier guide's, is restarted with its
// cluster, moves its storage to v2, and retires v1.
//
// @long
// @peers upstream
// @reads docs/operators.md src/client/operator/ src/client/custom-resource.ts
import { expect, test } from "bun:test";
import { readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { parseManifests } from "../../../src/client/manifests.ts";
import {
  Client,
  type Condition,
  collection,
  type Deployment,
  type KubeObject,
  portForward,
  waitFor,
  waitForDeletion,
} from "../../../src/client/mod.ts";
import { renewedFiles } from "../../../src/client/operator/certificates.ts";
import { certificatesIn } from "../../../src/platform/crypto/certificate.ts";
import { EARLIER_GUIDE } from "../../../src/testing/guide-files.ts";
import { lacks } from "../../../src/testing/needs.ts";
import { eventually } from "../../../src/testing/until.ts";
import { ok, TestCluster, until } from "../support/cluster.ts";
import { ComponentCluster } from "../support/components.ts";
import { saveGuideProject } from "../support/guide-operator.ts";
import { upstream, upstreamProgram } from "../support/upstream.ts";

interface Greeting extends KubeObject {
  spec: { text: string; secretName?: string; signWith?: object };
  status?: { conditions?: Condition[] };
}

interface Platform {
  dir: string;
  kubeconfig: string;
  kubectl(args: string[]): Promise<string>;
  /** Makes the Deployment run the project's dist/main.js. */
  ship(project: string, deployment: Deployment, step: string): Promise<void>;
  /** Starts the API server and the operator's pods without any cache. */
  restart(): Promise<void>;
}

const NAME = "greeting-operator";
const CRD = "apiextensions.k8s.io/v1/CustomResourceDefinition";
const v1 = collection<Greeting>("example.com", "v1", "greetings", "Greeting");
const v2 = { ...v1, version: "v2" };
const patiently = { timeout: 100_000 };

type Edits = Record<string, [RegExp | string, string]>;

async function deploy(
  platform: Platform,
  step: string,
  edits: Edits,
  page?: string,
): Promise<void> {
  const cwd = saveGuideProject(join(platform.dir, step), page);
  const read = (file: string): string => readFileSync(join(cwd, file), "utf8");
  for (const [file, [from, to]] of Object.entries(edits)) {
    expect(read(file)).toMatch(from);
    writeFileSync(join(cwd, file), read(file).replace(from, to));
  }
  const bun = (...args: string[]) => ok([process.execPath, ...args], { cwd });
  await bun("build", "main.ts", "--target=bun", "--outfile=dist/main.js");
  const texts = page
    ? [await bun("crd.ts"), read("rbac.yaml"), read("deployment.yaml")]
    : [await bun("manifests.ts")];
  const items = await parseManifests(texts.join("\n---\n"));
  await platform.ship(cwd, items.at(-1) as Deployment, step);
  const file = join(cwd, "all.json");
  writeFileSync(file, JSON.stringify({ apiVersion: "v1", kind: "List", items }));
  await platform.kubectl(["apply", "--server-side", "-f", file]);
  await platform.kubectl(["rollout", "status", `deployment/${NAME}`, "--timeout=100s"]);
}

async function live(platform: Platform): Promise<void> {
  using admin = await Client.connect("author", { kubeconfig: platform.kubeconfig });
  /** The status and the ConfigMap follow a new text. */
  const say = async (of: typeof v1, text: string): Promise<void> => {
    const signed = of === v1 ? { secretName: "key" } : { signWith: { name: "key", key: "key" } };
    const greeting = { metadata: { name: "hi" }, spec: { text, ...signed } };
    const { metadata } = await until(text, () => admin.apply(of, greeting, { force: false }));
    const isCurrent = ({ status }: Greeting): boolean =>
      status?.conditions?.[0]?.observedGeneration === metadata.generation;
    const { status } = await waitFor(admin, of, "hi", isCurrent, patiently);
    expect(status?.conditions).toMatchObject([{ type: "Ready", status: "True" }]);
    expect((await admin.in("v1/ConfigMap").get("hi")).data).toMatchObject({ text });
  };
  const twoReplicas: Edits = { "manifests.ts": ["image:", "replicas: 2, image:"] };

  await deploy(platform, "earlier", {}, EARLIER_GUIDE);
  await admin.apply("v1/Secret", { metadata: { name: "key" }, stringData: { key: "1" } });
  await say(v1, "one version");
  // Nobody but the operator writes this one again.
  const quiet = await admin.apply(v1, { metadata: { name: "quiet" }, spec: { text: "Psst" } });
  await waitFor(admin, v1, "quiet", "Ready", patiently);

  const storesV1: Edits = {
    "resource.ts": ["of: greetingsV1,", "of: greetingsV1, storage: true,"],
  };
  await deploy(platform, "added", { ...storesV1, ...twoReplicas });
  await say(v1, "two versions");
  const unsigned = admin.in(v1).patch("hi", "merge", { spec: { secretName: null } });
  await expect(unsigned).rejects.toThrow("a signed Greeting must stay signed");

  await platform.restart();
  await say(v2, "restarted");

  const secrets = admin.in("v1/Secret");
  await secrets.patch(`${NAME}-webhooks`, "merge", { data: null });
  await until("both CAs", async () => {
    const { spec } = await admin.in(CRD).get("greetings.example.com");
    return certificatesIn(atob(spec.conversion!.webhook!.clientConfig!.caBundle!)).length === 2;
  });
  await say(v2, "new certificate");

  await deploy(platform, "moved", twoReplicas);
  await waitFor(
    admin,
    CRD,
    "greetings.example.com",
    (crd) => crd.status?.storedVersions?.join() === "v2",
    patiently,
  );
  await say(v2, "stored as v2");

  const files = renewedFiles([], `${NAME}-webhooks.default.svc`, Date.now());
  await secrets.create({
    metadata: { name: "issued" },
    stringData: JSON.parse(JSON.stringify(files)),
  });
  await deploy(platform, "retired", {
    "manifests.ts": ["image:", 'certificateSecret: "issued", image:'],
    "resource.ts": [/ {2}previous: \{.*?\n {2}\},\n/s, ""],
  });
  await say(v2, "without v1");
  const isMigrated = (object: Greeting): boolean =>
    !JSON.stringify(object).includes("example.com/v1");
  expect(await waitFor(admin, v2, "quiet", isMigrated, patiently)).toMatchObject({
    metadata: { uid: quiet.metadata.uid, generation: 1 },
    spec: { text: "Psst" },
    status: { conditions: [{ status: "True" }] },
  });
  await expect(admin.in(v1).list()).rejects.toThrow();

  await eventually(async () => {
    // The API server may have sent the earlier writes to the old pod, on a connection that it kept.
    await admin.in(v2).patch("hi", "merge", { spec: { text: crypto.randomUUID() } });
    const { items } = await admin.in("v1/Pod").list({ labelSelector: `app=${NAME}` });
    using forward = await portForward(admin, items[0]!.metadata.name, 8080);
    const metrics = await ok(["curl", "-sS", `http://127.0.0.1:${forward.localPort}/metrics`]);
    expect(metrics).toContain(`leader_election_master_status{name="${NAME}"} 1`);
    expect(metrics).toContain('controller_runtime_webhook_requests_total{code="200"');
  });
  expect(await platform.kubectl(["logs", `deployment/${NAME}`])).not.toContain("forbidden");
  await admin.in(v2).delete("quiet");
  await waitForDeletion(admin, "v1/ConfigMap", "quiet", patiently);
}

test("the guide's operator is upgraded, restarted and relieved of v1 on kubun", async () => {
  await using cluster = await TestCluster.up();
  const kubun = async (...args: string[]): Promise<void> =>
    expect(await cluster.kubun([...args, `--data-dir=${cluster.dataDir}`])).toMatchObject({
      code: 0,
    });
  await live({
    dir: cluster.dir,
    kubeconfig: join(cluster.dataDir, "admin.kubeconfig"),
    kubectl: (args) => cluster.kubectl(args),
    async ship(project, { spec }, step) {
      spec.template.spec!.containers[0]!.image = `${NAME}:${step}`;
      await kubun("image", "build", project, "-t", `${NAME}:${step}`);
    },
    async restart() {
      await kubun("down");
      await cluster.start();
    },
  });
}, 600_000);

test.skipIf(lacks(upstreamProgram("kube-apiserver")))(
  "the guide's operator is upgraded, restarted and relieved of v1 on upstream's API server",
  async () => {
    await using cluster = await ComponentCluster.start({
      store: "kubun",
      kubeletCertificate: false,
    });
    const startUpstream = () =>
      cluster.replace("kube-apiserver", upstream("kube-apiserver"), {
        "kubelet-preferred-address-types": "InternalIP",
      });
    await startUpstream();
    await live({
      dir: cluster.dir,
      kubeconfig: cluster.kubeconfig,
      kubectl: (args) => cluster.kubectl(args),
      // Separate components have no command that imports an image.
      async ship(project, { spec: { template } }) {
        const [container] = template.spec!.containers;
        const mount = { name: "program", mountPath: "/program" };
        const volume = { name: "program", hostPath: { path: join(project, "dist") } };
        template.spec!.volumes = [...(template.spec!.volumes ?? []), volume];
        Object.assign(container!, {
          image: "kubun.dev/bun",
          imagePullPolicy: "IfNotPresent",
          args: ["/program/main.js"],
          volumeMounts: [...(container!.volumeMounts ?? []), mount],
        });
      },
      async restart() {
        await cluster.kubectl(["scale", `deployment/${NAME}`, "--replicas=0"]);
        await until(
          "no pod",
          async () => (await cluster.kubectl(["get", "pods", "-o", "name"])) === "",
        );
        // After SIGTERM, it would wait a minute for its watches, and the controllers would exit.
        await cluster.process("kube-apiserver").end("SIGKILL");
        await startUpstream();
        await cluster.kubectl(["scale", `deployment/${NAME}`, "--replicas=2"]);
      },
    }).catch(async (cause) => {
      throw new Error(`${await cluster.kubectl(["describe", "pods"])}\n${cluster.logs()}`, {
        cause,
      });
    });
  },
  600_000,
);
