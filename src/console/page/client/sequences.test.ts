// Generated sequences of Apply, edits and other people's changes. After each write of the page, the
// object is what the API server makes of the same text in a namespace that never had it.
import { afterAll, beforeAll, expect, test } from "bun:test";
import * as fc from "fast-check";
import { encodeYaml } from "../../../api/codec/yaml.ts";
import type { TestApiServer } from "../../../testing/api-server.ts";
import { rounds } from "../../../testing/seed.ts";
import { startPageCluster } from "../../testing/page-client.ts";
import { type Kind, pathOf } from "../model/kind.ts";
import { createAll } from "./create.ts";
import { discover } from "./discover.ts";
import { reviewEdit, yamlOf } from "./edit.ts";

let s: TestApiServer;
let kinds: Kind[];
beforeAll(async () => {
  s = await startPageCluster();
  kinds = await discover();
});
afterAll(() => s[Symbol.asyncDispose]());

const NAME = "app";
/** Stands for the fixed node port of a sequence. */
const NODE_PORT = 30_000;
/** The server allocates none of so few ports above NODE_PORT by itself. */
const BATCH = 16;

const some = <const T>(...values: T[]): fc.Arbitrary<T> => fc.constantFrom(...values);
const fields = (all: Record<string, fc.Arbitrary<unknown>>, ...requiredKeys: string[]) =>
  fc.record(all, { requiredKeys, noNullPrototype: true });
const listOf = <T>(item: fc.Arbitrary<T>, key: string) =>
  fc.uniqueArray(item, { selector: (one) => (one as never)[key], minLength: 1, maxLength: 2 });
const mapOf = (...values: string[]) =>
  fields({ a: some(...values), "b.txt": some(...values), c: some(...values) });

const container = fields(
  {
    name: some("web", "helper"),
    image: some("web:1", "web:2"),
    args: some(["-v"], ["-v", "-q"]),
    ports: listOf(fields({ containerPort: some(80, 81) }, "containerPort"), "containerPort"),
    env: listOf(fields({ name: some("A", "B"), value: some("1", "2") }, "name"), "name"),
    volumeMounts: listOf(
      fields({ name: some("data"), mountPath: some("/a", "/b") }, "name", "mountPath"),
      "mountPath",
    ),
    resources: some({}, { limits: { memory: "1Gi" } }, { requests: { cpu: 0.5 } }),
    readinessProbe: some({ httpGet: { port: 80 } }, { exec: { command: ["true"] } }),
  },
  "name",
  "image",
);
const podSpec = fields(
  {
    containers: listOf(container, "name"),
    volumes: some([{ name: "data", emptyDir: {} }], [{ name: "data", configMap: { name: "c" } }]),
    nodeSelector: mapOf("x"),
    serviceAccountName: some("one", "two"),
  },
  "containers",
  "volumes",
);
const labels = { app: NAME };
const ports = (more = {}) =>
  listOf(
    fields({ port: some(80, 81), targetPort: some<number | string>(8080, "http") }, "port"),
    "port",
  ).map((all) => all.map((port, i) => ({ name: `p${i}`, ...port, ...(i === 0 && more) })));

const contents: Record<string, fc.Arbitrary<object>> = {
  ConfigMap: fields({ data: mapOf("1", "2") }),
  Secret: fields({ data: mapOf("b25l", "dHdv"), stringData: mapOf("three", "föur") }),
  Service: fields(
    {
      spec: fc.oneof(
        fields({ ports: ports(), selector: mapOf("x") }, "ports"),
        fields({ type: some("NodePort"), ports: ports({ nodePort: NODE_PORT }) }, "type", "ports"),
      ),
    },
    "spec",
  ),
  Deployment: fields(
    {
      spec: fields(
        {
          selector: some({ matchLabels: labels }),
          template: fields({ metadata: some({ labels }), spec: podSpec }, "metadata", "spec"),
          replicas: some(0, 2),
          strategy: some({ type: "Recreate" }, { rollingUpdate: { maxSurge: 2 } }),
        },
        "selector",
        "template",
      ),
    },
    "spec",
  ),
};

/** How others store a text. */
const tools = {
  "kubectl-create": "PUT",
  "kubectl-edit": "PUT",
  helm: "PATCH",
  kubectl: "PATCH",
} as const;

const stepOf = (content: fc.Arbitrary<object>) =>
  fc.record({
    by: some(
      "Apply",
      "Apply",
      "Apply",
      "editor",
      ...(Object.keys(tools) as (keyof typeof tools)[]),
    ),
    content,
    label: some(undefined, "x", "y"),
    /** What happens between the review and its confirmation. */
    meanwhile: some("nothing", "nothing", "nothing", "label", "replacement", "edit"),
    rival: content,
  });
type Step = ReturnType<typeof stepOf> extends fc.Arbitrary<infer T> ? T : never;

let sequenceCount = 0;

class Sequence {
  readonly #namespace = `n${++sequenceCount}`;
  readonly #nodePort: number;
  readonly #kind: Kind;
  readonly #path: string;
  /** Whether someone has added the label "team", which no text has. */
  #hasTeam = false;

  constructor(kind: string, nodePort: number) {
    this.#nodePort = nodePort;
    this.#kind = kinds.find((each) => each.kind === kind)!;
    this.#path = pathOf(this.#kind, this.#namespace, NAME);
  }

  async run(steps: readonly Step[]): Promise<void> {
    await s.call("POST", "/api/v1/namespaces", { metadata: { name: this.#namespace } });
    for (const step of steps) {
      const exists = (await s.call("GET", this.#path)).code === 200;
      if (step.by === "Apply" || (step.by === "editor" && exists)) await this.#write(step, exists);
      else if (step.by !== "editor") await this.#writeAs(step.by, this.#objectOf(step.content));
    }
    await s.call("DELETE", this.#path);
  }

  #objectOf(content: object, label?: string): object {
    const { group, version, kind } = this.#kind;
    const metadata = { name: NAME, labels: label && { tier: label } };
    const object = { apiVersion: group ? `${group}/${version}` : version, kind, metadata };
    const json = JSON.stringify({ ...object, ...content });
    return JSON.parse(json.replace(String(NODE_PORT), String(this.#nodePort)));
  }

  /** The server may refuse it, as it does a server-side apply that leaves two ports of one name. */
  async #writeAs(tool: keyof typeof tools, object: object): Promise<void> {
    const query = `?fieldManager=${tool}`;
    if (tools[tool] === "PATCH")
      await s.call("PATCH", `${this.#path}${query}&force=true`, object, APPLY);
    else if ((await s.call("PUT", this.#path + query, object)).code === 404)
      await s.call("POST", pathOf(this.#kind, this.#namespace) + query, object);
    this.#hasTeam &&= (await this.#read()).metadata.labels?.team !== undefined;
  }

  async #read() {
    return (await s.call("GET", this.#path)).body;
  }

  /** Returns the function that confirms the write, if it waits for a review. */
  async #start(by: string, text: string): Promise<(() => Promise<boolean>) | undefined> {
    if (by === "editor") {
      const review = await reviewEdit(this.#kind, yamlOf(await this.#read()), text);
      return () => review.apply().then(Boolean, () => false);
    }
    const { signal } = new AbortController();
    const options = { kinds, namespace: this.#namespace, signal, onProgress() {} };
    const { problems, interruption, review } = await createAll(text, options);
    expect([problems, interruption]).toEqual([[], undefined]);
    return review && (async () => (await review.confirm(options)).problems.length === 0);
  }

  async #write({ by, content, label, meanwhile, rival }: Step, exists: boolean): Promise<void> {
    const object = this.#objectOf(content, label);
    const reviewed = await this.#read();
    const confirm = await this.#start(by, encodeYaml(object));
    if (confirm) {
      expect(await this.#read()).toEqual(reviewed);
      await this.#interfere(meanwhile, reviewed, rival);
      const latest = await this.#read();
      const isStored = await confirm();
      // The editor's text has replaced all labels, so a new one may conflict with it.
      const mayConflict = meanwhile === "edit" || (by === "editor" && meanwhile === "label");
      if (!mayConflict) expect(isStored).toBe(meanwhile !== "replacement");
      if (!isStored) return expect(await this.#read()).toEqual(latest);
      if (by === "editor") this.#hasTeam &&= !reviewed.metadata.labels?.team;
      // The editor merges with the other edit, so the result is neither text.
      if (by === "editor" && meanwhile === "edit") return;
    }
    const stored = await this.#read();
    expect(contentOf(stored)).toEqual(await this.#expected(object, stored));
    if (exists && !confirm) expect(contentOf(stored)).toEqual(contentOf(reviewed));
  }

  async #interfere(how: Step["meanwhile"], object: Stored, rival: object): Promise<void> {
    if (how === "edit") await this.#writeAs("kubectl-edit", this.#objectOf(rival));
    if (how === "label") {
      const patch = { metadata: { labels: { team: "a" } } };
      await s.call("PATCH", `${this.#path}?fieldManager=kubectl-label`, patch, MERGE);
      this.#hasTeam = true;
    }
    if (how === "replacement") {
      await s.call("DELETE", this.#path);
      await this.#writeAs("kubectl-create", this.#objectOf(withoutMetadata(object)));
    }
  }

  /** What the server makes of the text alone. It has other addresses and ports to give. */
  async #expected(object: object, { spec }: Stored): Promise<object> {
    const port = String(this.#nodePort);
    const text = JSON.stringify(object).replace(port, String(NODE_PORT));
    const path = `${pathOf(this.#kind, "default")}?dryRun=All`;
    const { body } = await s.call("POST", path, JSON.parse(text));
    if (this.#hasTeam) body.metadata.labels = { ...body.metadata.labels, team: "a" };
    if (body.spec?.clusterIP) {
      Object.assign(body.spec, { clusterIP: spec.clusterIP, clusterIPs: spec.clusterIPs });
      for (const [i, each] of body.spec.ports.entries())
        if (each.nodePort) each.nodePort = i === 0 ? Number(port) : spec.ports[i]?.nodePort;
    }
    return contentOf(body);
  }
}

type Stored = Awaited<ReturnType<TestApiServer["call"]>>["body"];
const APPLY = "application/apply-patch+yaml";
const MERGE = "application/merge-patch+json";

const withoutMetadata = ({ metadata, status, ...rest }: Stored): object => rest;
const contentOf = (object: Stored): object => ({
  ...withoutMetadata(object),
  labels: object.metadata.labels,
});

test.each(Object.keys(contents))("a %s equals the text that was stored last", async (kind) => {
  const steps = fc.array(stepOf(contents[kind]!), { minLength: 2, maxLength: 6 });
  // The editor looks at a rollout for a while, so sequences run in batches.
  await fc.assert(
    fc.asyncProperty(fc.array(steps, { minLength: BATCH, maxLength: BATCH }), async (batch) => {
      await Promise.all(batch.map((each, i) => new Sequence(kind, NODE_PORT + 1 + i).run(each)));
    }),
    { numRuns: rounds(1), endOnFailure: true },
  );
});
