// The life of the guide's operator in pods: it replaces an earlier guide's, is restarted with its
// cluster, moves its storage to v2, and retires v1. A second life needs nothing but kubectl, and
// others begin with the package of an earlier release.
//
// @long
// @peers upstream releases
// @reads docs/operators.md src/client/operator/ src/client/custom-resource.ts
import { expect, test } from "bun:test";
import { readFileSync, writeFileSync } from "node:fs";
import { dirname, join } from "node:path";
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
import { checkOutRelease, releaseInHistory, usedReleases } from "../support/release.ts";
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

type Edit = [from: RegExp | string, to: string];
type Edits = Record<string, Edit[]>;

interface Deploying {
  page?: string;
  /** The directory of the package. */
  kubun?: string;
  /** Runs between the apply and the wait for its rollout. */
  meanwhile?(): Promise<void>;
}

/** Returns the file of the manifests. */
async function deploy(
  platform: Platform,
  step: string,
  edits: Edits,
  { page, kubun, meanwhile }: Deploying = {},
): Promise<string> {
  const cwd = saveGuideProject(join(platform.dir, step), page, kubun);
  const read = (file: string): string => readFileSync(join(cwd, file), "utf8");
  for (const [file, ofFile] of Object.entries(edits))
    for (const [from, to] of ofFile) {
      expect(read(file)).toMatch(from);
      writeFileSync(join(cwd, file), read(file).replace(from, to));
    }
  const bun = (...args: string[]) => ok([process.execPath, ...args], { cwd });
  await bun("build", "main.ts", "--target=bun", "--outfile=dist/main.js");
  const texts = page
    ? [await bun("crd.ts"), read("rbac.yaml"), read("deployment.yaml")]
    : [await bun("manifests.ts")];
  const items = await parseManifests(texts.join("\n---\n"));
  const deployment = items.find(({ kind }) => kind === "Deployment") as Deployment;
  await platform.ship(cwd, deployment, step);
  const file = join(cwd, "all.json");
  writeFileSync(file, JSON.stringify({ apiVersion: "v1", kind: "List", items }));
  await platform.kubectl(["apply", "--server-side", "-f", file]);
  await meanwhile?.();
  const { namespace = "default" } = deployment.metadata;
  await platform.kubectl([
    "-n",
    namespace,
    "rollout",
    "status",
    `deployment/${NAME}`,
    "--timeout=100s",
  ]);
  return file;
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
  const twoReplicas: Edits = { "manifests.ts": [["image:", "replicas: 2, image:"]] };

  await deploy(platform, "earlier", {}, { page: EARLIER_GUIDE });
  await admin.apply("v1/Secret", { metadata: { name: "key" }, stringData: { key: "1" } });
  await say(v1, "one version");
  // Nobody but the operator writes this one again.
  const quiet = await admin.apply(v1, { metadata: { name: "quiet" }, spec: { text: "Psst" } });
  await waitFor(admin, v1, "quiet", "Ready", patiently);

  const storesV1: Edits = {
    "resource.ts": [["of: greetingsV1,", "of: greetingsV1, storage: true,"]],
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
    "manifests.ts": [["image:", 'certificateSecret: "issued", image:']],
    "resource.ts": [[/ {2}previous: \{.*?\n {2}\},\n/s, ""]],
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

/**
 * Both versions get a number to scale, which must be odd, and a style of which v1 sees one field. v2
 * gets a list of which v1 sees one item.
 */
const extended = (...more: Edit[]): Edits => ({
  "manifests.ts": [["image:", 'namespace: "ops", image:']],
  "greetings.ts": [
    ["    if (old?.spec", '    if (spec.copies % 2 === 0) return "copies must be odd";\n$&'],
    ["async finalize(greeting) {", "$&\nawait Bun.sleep(1000);"],
  ],
  "resource.ts": [
    [
      'plural: "greetings"',
      '$&, scale: { specReplicasPath: ".spec.copies", statusReplicasPath: ".status.copies" }',
    ],
    [/z\.object\(\{ text,/g, "$& copies: z.int().default(1),"],
    [
      "secretName: z.string()",
      "to: text.optional(), style: z.object({ font: text }).partial().optional(), $&",
    ],
    [
      "signWith: secretKey",
      "style: z.object({ font: text, color: text }).partial().optional(), $&",
    ],
    [
      "signWith: secretKey",
      "readers: z.array(z.object({ name: text, note: z.string().optional() })).optional(), $&",
    ],
    ["{ text, secretName } }", "{ text, secretName, copies, style, to } }"],
    [
      "{ text, signWith: secretName",
      "{ text, copies, style, readers: to && [{ name: to }], signWith: secretName",
    ],
    [
      "{ text, signWith } }) => ({ spec: {",
      "{ text, signWith, copies, style, readers } }) => ({ spec: { copies, style, to: readers?.[0]?.name,",
    ],
    ...more,
  ],
});

const [V1, V2] = ["greetings.v1.example.com", "greetings.v2.example.com"] as const;
const ENFORCE = "pod-security.kubernetes.io/enforce";

/** The commands of a user who has only kubectl. */
function commandsOf(platform: Platform) {
  const kubectl = (...args: string[]) => platform.kubectl(args);
  const inOps = (...args: string[]) => kubectl("-n", "ops", ...args);
  const specOf = async (kind: string, name = "hi"): Promise<object> =>
    JSON.parse(await kubectl("get", kind, name, "-o", "json")).spec;
  const merge = (kind: string, name: string, change: object) =>
    kubectl("patch", kind, name, "--type=merge", "-p", JSON.stringify(change));
  const patch = (kind: string, spec: object) => merge(kind, "hi", { spec });
  const apply = (version: string, name: string, spec: object, manager: string) => {
    const file = join(platform.dir, `${name}.json`);
    writeFileSync(
      file,
      JSON.stringify({
        apiVersion: `example.com/${version}`,
        kind: "Greeting",
        metadata: { name, ...(name === "shared" && { labels: { [manager]: "" } }) },
        spec,
      }),
    );
    return kubectl("apply", "--server-side", `--field-manager=${manager}`, "-f", file);
  };
  const expectText = (text: string) =>
    eventually(async () =>
      expect(await kubectl("get", "configmap/hi", "-o", "jsonpath={.data.text}")).toBe(text),
    );
  const applyNamespace = () => {
    const file = join(platform.dir, "ops.json");
    const metadata = { name: "ops", labels: { [ENFORCE]: "privileged" } };
    writeFileSync(file, JSON.stringify({ apiVersion: "v1", kind: "Namespace", metadata }));
    return kubectl("apply", "-f", file);
  };
  return { kubectl, inOps, specOf, merge, patch, apply, expectText, applyNamespace };
}

async function liveWithKubectl(platform: Platform): Promise<void> {
  const { kubectl, inOps, specOf, merge, patch, apply, expectText, applyNamespace } =
    commandsOf(platform);
  await applyNamespace();
  const first = await deploy(
    platform,
    "first",
    extended(["of: greetingsV1,", "$& storage: true,"]),
  );
  const readers = [{ name: "ann" }, { name: "bob", note: "second" }];
  await until("the webhooks", () => apply("v2", "hi", { text: "Hello", readers }, "new"));
  await patch(V1, { to: "eve" });
  await expect(patch(V1, { to: null })).rejects.toThrow("hidden part of spec.readers");
  const edited = [{ name: "eve" }, readers[1]];
  expect(await specOf(V2)).toEqual({ text: "Hello", copies: 1, readers: edited });
  const large = { text: "Large", readers: [{ name: "ann", note: "x".repeat(300_000) }] };
  await expect(apply("v2", "large", large, "new")).rejects.toThrow("256 KiB");

  for (const kind of [V1, V2])
    await expect(kubectl("scale", kind, "hi", "--replicas=4")).rejects.toThrow("must be odd");
  await kubectl("scale", V1, "hi", "--replicas=3");
  await inOps("scale", `deployment/${NAME}`, "--replicas=2");

  const manifests = await deploy(platform, "second", extended());
  await kubectl(
    "wait",
    "crd/greetings.example.com",
    "--for=jsonpath={.status.storedVersions[0]}=v2",
    "--timeout=100s",
  );
  await patch(V2, { text: "Upgraded" });
  await expectText("Upgraded");
  expect(await specOf(V2)).toEqual({ text: "Upgraded", copies: 3, readers: edited });
  await expect(apply("v2", "large", large, "new")).rejects.toThrow("256 KiB");

  // An apply removes a field that v1 lacks, although the object has a manager of v1.
  await apply(
    "v2",
    "shared",
    { text: "Shared", signWith: { name: "a", key: "key", optional: true } },
    "new",
  );
  await apply("v1", "shared", { text: "Shared" }, "old");
  await apply("v2", "shared", { text: "Shared", signWith: { name: "a", key: "key" } }, "new");
  expect(JSON.parse(await kubectl("get", V2, "shared", "-o", "jsonpath={.spec.signWith}"))).toEqual(
    { name: "a", key: "key" },
  );

  // An apply drops an object in which only a field that it cannot see remains.
  await apply("v1", "styled", { text: "Styled", style: { font: "serif" } }, "old");
  await merge(V2, "styled", { spec: { style: { color: "red" } } });
  await apply("v1", "styled", { text: "Styled" }, "old");
  expect(await specOf(V2, "styled")).toEqual({
    text: "Styled",
    copies: 1,
    style: { color: "red" },
  });

  // An apply does not disturb the list of another version's manager, which can drop a part of it.
  await apply("v2", "listed", { text: "Listed", readers, style: { color: "red" } }, "new");
  for (const text of ["Listed", "Listed"]) await apply("v1", "listed", { text }, "old");
  expect(await specOf(V2, "listed")).toMatchObject({ readers, style: { color: "red" } });
  await apply("v2", "listed", { text: "Listed", readers }, "new");
  expect(await specOf(V2, "listed")).toEqual({ text: "Listed", copies: 1, readers });

  await inOps("set", "env", `deployment/${NAME}`, "KUBUN_OPERATOR_WEBHOOKS_ONLY=1");
  await inOps("rollout", "status", `deployment/${NAME}`, "--timeout=100s");
  {
    const cwd = dirname(manifests);
    const source = join(cwd, "greetings.ts");
    writeFileSync(
      source,
      readFileSync(source, "utf8").replace("= { text };", "= { text: text.toUpperCase() };"),
    );
    await using _ = Bun.spawn([process.execPath, "main.ts"], {
      cwd,
      env: { ...process.env, KUBECONFIG: platform.kubeconfig },
    });
    await patch(V1, { text: "Local" });
    await expectText("LOCAL");
  }
  await inOps("set", "env", `deployment/${NAME}`, "KUBUN_OPERATOR_WEBHOOKS_ONLY-");
  await inOps("rollout", "status", `deployment/${NAME}`, "--timeout=100s");
  await expectText("Local");

  await kubectl("apply", "--server-side", "-f", first);
  await inOps("rollout", "status", `deployment/${NAME}`, "--timeout=100s");
  expect(await specOf(V2)).toEqual({ text: "Local", copies: 3, readers: edited });

  await kubectl("delete", "-f", first, "--timeout=100s");
  expect(
    await kubectl("get", "crd,clusterrole,validatingwebhookconfiguration", "-o", "name"),
  ).not.toMatch(/greeting/);
  expect(await kubectl("get", "namespace/ops", "--show-labels")).toMatch(/Active.*\/enforce=/);
}

/** An operator for one namespace migrates no storage, so its objects stay in both versions. */
async function liveAfter(platform: Platform, release: string): Promise<void> {
  const { kubectl, inOps, specOf, merge, apply, applyNamespace } = commandsOf(platform);
  await using earlier = await checkOutRelease(usedReleases[release]!);
  const kubun = earlier.dir;
  const project = (...more: Edit[]): Edits => {
    const edits = extended(
      ["to: text.optional(),", "to: text.max(9).optional(), legacy: text.optional(),"],
      ...more,
    );
    edits["greetings.ts"]!.push(["  of: greetings,", '$& namespace: "default",']);
    return { ...edits, "main.ts": [['namespace: "default"', 'namespace: "ops"']] };
  };
  const readers = [{ name: "ann", note: "first" }, { name: "bob" }];
  const signWith = { name: "a", key: "k", optional: true };
  const hidden = { text: "New", readers, signWith, style: { font: "serif", color: "red" } };
  const names: string[] = [];
  // 0.11.0 stores this change of a list without merging it, and 0.10.0 would drop the list.
  const to = release === "0.11.0" ? "amy" : "ann";
  const store = async (suffix: string): Promise<void> => {
    await until("the webhooks", () => apply("v2", `new-${suffix}`, hidden, "new"));
    await merge(V1, `new-${suffix}`, { spec: { text: "Edited", to } });
    await apply("v1", `old-${suffix}`, { text: "Old", to: "eve", legacy: "kept" }, "old");
    names.push(`new-${suffix}`, `old-${suffix}`);
  };
  const specsIn = (kind: string) => Promise.all(names.map((name) => specOf(kind, name)));

  await applyNamespace();
  await deploy(platform, "v1", project(["of: greetingsV1,", "$& storage: true,"]), { kubun });
  await store("v1");
  const last = await deploy(platform, "v2", project(), { kubun });
  await store("v2");
  await apply("v2", "long", { text: "Long", readers: [{ name: "maximiliane" }] }, "new");
  const before = [await specsIn(V1), await specsIn(V2)] as const;
  expect(before[1][0]).toEqual({
    ...hidden,
    text: "Edited",
    copies: 1,
    readers: [{ name: to, note: "first" }, readers[1]],
  });
  expect(before[0][3]).toMatchObject({ legacy: "kept" });

  const upgraded = await deploy(platform, "upgraded", project(), {
    async meanwhile() {
      await until("the new pod's log", async () => {
        const log = await inOps("logs", `--selector=app=${NAME}`, "--tail=-1");
        return /cannot convert default\/long .*make down map it/.test(log);
      });
      expect(await specOf(V2, "long")).toMatchObject({ readers: [{ name: "maximiliane" }] });
      // The pods of 0.10.0 lack a webhook that the repair needs.
      const setEnv = (variable: string) => inOps("set", "env", `deployment/${NAME}`, variable);
      if (release === "0.10.0") await setEnv("KUBUN_OPERATOR_WEBHOOKS_ONLY=1");
      await until("the repair", () => merge(V2, "long", { spec: { readers: [{ name: "max" }] } }));
      if (release === "0.10.0") await setEnv("KUBUN_OPERATOR_WEBHOOKS_ONLY-");
    },
  });
  await eventually(async () => expect([await specsIn(V1), await specsIn(V2)]).toEqual([...before]));
  for (const name of names) await kubectl("annotate", V2, name, "written=again");
  expect([await specsIn(V1), await specsIn(V2)]).toEqual([...before]);
  const tooLong = merge(V2, "long", { spec: { readers: [{ name: "maximiliane" }] } });
  await expect(tooLong).rejects.toThrow("make down map it");

  await kubectl("apply", "--server-side", "-f", last);
  await inOps("rollout", "status", `deployment/${NAME}`, "--timeout=100s");
  await eventually(async () => expect(await specsIn(V2)).toEqual(before[1]));
  // 0.10.0 cannot read the annotation, and so not what only v1 has.
  if (release !== "0.10.0") expect(await specsIn(V1)).toEqual(before[0]);

  await kubectl("apply", "--server-side", "-f", upgraded);
  await inOps("rollout", "status", `deployment/${NAME}`, "--timeout=100s");
  await eventually(async () => expect([await specsIn(V1), await specsIn(V2)]).toEqual([...before]));
  const policies = "validatingadmissionpolicy,validatingadmissionpolicybinding";
  await kubectl("delete", policies, `${NAME}.ops`, "--ignore-not-found");
  await kubectl("delete", "-f", upgraded, "--timeout=100s");
  await kubectl("delete", "namespace/ops", "--wait=false");
}

const lives = [
  ["upgraded, restarted and relieved of v1", live],
  ["installed, edited, scaled, upgraded and removed with kubectl alone", liveWithKubectl],
] as const;

async function onKubun(live: (platform: Platform) => Promise<void>): Promise<void> {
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
}

test.each(lives)("the guide's operator is %s on kubun", (_, live) => onKubun(live), 600_000);

for (const release of ["0.10.0", "0.11.0"])
  test.skipIf(lacks(await releaseInHistory(usedReleases[release]!)))(
    `an operator of ${release} is upgraded and rolled back, with objects stored in two versions`,
    () => onKubun((platform) => liveAfter(platform, release)),
    600_000,
  );

test.skipIf(lacks(upstreamProgram("kube-apiserver"))).each(lives)(
  "the guide's operator is %s on upstream's API server",
  async (_, live) => {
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
      throw new Error(`${await cluster.kubectl(["describe", "pods", "-A"])}\n${cluster.logs()}`, {
        cause,
      });
    });
  },
  600_000,
);
