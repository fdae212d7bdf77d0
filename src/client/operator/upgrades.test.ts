// What a running operator does about versions: its checks as a new pod, its migration of the stored
// objects, and the objects that it cannot convert.
import { afterAll, expect, test } from "bun:test";
import { forbidden, notFound } from "../../api/status.ts";
import { logger, setLogWriter } from "../../platform/log.ts";
import { freePort } from "../../testing/ports.ts";
import { untilTrue } from "../../testing/until.ts";
import type { Installation } from "../installation.ts";
import { builtin, leases } from "../resources.ts";
import { kindOfHook } from "./callers.ts";
import { defaultFinalizer } from "./finalizer.ts";
import { WEBHOOKS_ONLY_VARIABLE } from "./layout.ts";
import { manifestsOf } from "./manifests.ts";
import { operate } from "./operate.ts";
import { RolloutCheck } from "./rollout-check.ts";
import { migrateStorage } from "./storage-migration.ts";
import {
  type Any,
  huge,
  LABEL,
  memoryClient,
  objectOf,
  operatorOf,
  sites,
  unfit,
  unversioned,
  V1,
  V2,
  withMetadata,
} from "./testing/sites.ts";
import { addWebhooks } from "./webhooks.ts";

let log = "";
afterAll(
  setLogWriter((line) => {
    log += line;
  }),
);

const crds = builtin(kindOfHook.convert);
const FINALIZER = "operator.kubun.dev/team";
const installed = (isInProcess = true): Installation => ({
  name: "team",
  namespace: "ops",
  isInProcess,
  hasMountedCertificate: false,
  webhooks: new Set(),
});
const labelsOf = (label: string | undefined) => ({ labels: label ? { [LABEL]: label } : {} });
const storedAsV1 = { storedVersions: ["v1", "v2"] };

interface Rollout {
  /** The operator whose manifests are applied. By default, that of the image. */
  manifests?: Any;
  without?: string;
  objects?: object[];
  stored?: string[];
}

async function rolloutProblemOf(
  image: Any,
  { manifests = image, without, objects = [], stored = storedAsV1.storedVersions }: Rollout,
): Promise<unknown> {
  const { api, client } = memoryClient();
  const status = { storedVersions: stored, readyReplicas: 1 };
  for (const item of manifestsOf(manifests, { name: "team", namespace: "ops", image: "a" }).items) {
    const of: object = builtin(`${item.apiVersion}/${item.kind}` as Any);
    const target: Any = { ...of, namespace: item.metadata.namespace };
    if (item.kind !== without) await api.create(target, { ...item, status });
  }
  for (const object of objects) await api.create(sites, object);
  const installation = installed();
  using _ = addWebhooks(client, installation, image, (_path, answer) => answer());
  using check = new RolloutCheck(client, installation, image, client.environment.signal);
  await api.idle();
  return check.problem;
}

const validate = () => {};
const pods = builtin("v1/Pod");

test.each<[string, Any, Rollout, string | undefined]>([
  [
    "its own manifests",
    operatorOf(sites, { validate }),
    { objects: [objectOf(V1, {})] },
    undefined,
  ],
  ["a built-in kind", operatorOf(pods, { validate }), {}, undefined],
  [
    "no webhook configuration",
    operatorOf(unversioned),
    { without: "MutatingWebhookConfiguration" },
    undefined,
  ],
  [
    "a version that it lacks",
    operatorOf(unversioned),
    { manifests: operatorOf(sites) },
    "has v2, which this image cannot convert",
  ],
  [
    "a validate that it lacks",
    operatorOf(sites),
    { manifests: operatorOf(sites, { validate }) },
    "calls /validate/sites.example.com/v2,",
  ],
  [
    "a default that it lacks",
    operatorOf(pods),
    { manifests: operatorOf(pods, { default: validate }) },
    "calls /default/pods/v1,",
  ],
  [
    "no protection of its versions",
    operatorOf(sites),
    { without: "ValidatingWebhookConfiguration" },
    "no configuration calls /protect/sites.example.com",
  ],
  ["an object that it cannot convert", operatorOf(sites), { objects: [unfit] }, "cannot convert a"],
  [
    "one that the old version cannot show",
    operatorOf(sites),
    { objects: [huge], stored: ["v2"] },
    "to example.com/v1",
  ],
  [
    "two such objects",
    operatorOf(sites),
    { objects: [unfit, withMetadata(unfit, { name: "b" })] },
    "2 fail: also b",
  ],
  [
    "what a pod of 0.11.0 makes of such an object",
    operatorOf(sites),
    { objects: [withMetadata(unfit, labelsOf("Failed"))] },
    undefined,
  ],
])("the readiness of a new pod that finds %s", async (_, image, rollout, problem) => {
  expect(await rolloutProblemOf(image, rollout)).toEqual(
    problem && expect.stringContaining(problem),
  );
});

test.each<[string, { error?: Error }, string[], string[]]>([
  ["can be written", {}, ["a", "b", "c"], ["v2"]],
  ["is deleted meanwhile", { error: notFound(sites, "b") }, ["a", "b", "c"], ["v2"]],
  ["is refused", { error: forbidden(sites, "b", "no") }, ["a", "b", "c"], ["v1", "v2"]],
])(
  "the migration's writes, and the stored versions after them, if b %s",
  async (_, { error }, names, versions) => {
    const { api, client } = memoryClient();
    api.resources.push(sites);
    await api.create(crds, { ...sites.crd, status: storedAsV1 });
    for (const name of ["a", "b", "c"])
      await api.create({ ...sites, namespace: name }, objectOf(V2, {}, { name }));
    const rewritten: unknown[] = [];
    api.beforeWrite = (_, { resource, namespace }) => {
      if (resource === "sites") rewritten.push(namespace);
      if (error && namespace === "b") throw error;
    };
    const end = new AbortController();
    const done = migrateStorage(client, sites, {
      log: logger("team"),
      signal: end.signal,
      isInProcess: true,
    });
    await untilTrue(() => rewritten.includes("c"));
    await api.idle();
    end.abort();
    await done;
    expect([rewritten, api.all(crds)[0]!.status!.storedVersions]).toEqual([names, versions]);
  },
);

/** Runs an operator that records its calls. */
function running(of: object, peers: ReturnType<typeof memoryClient>, parts: object = {}) {
  const calls: string[] = [];
  const end = new AbortController();
  const operator = operatorOf(of, {
    reconcile: async ({ metadata }: Any) => void calls.push(`reconcile ${metadata.name}`),
    finalize: async ({ metadata }: Any) => void calls.push(`finalize ${metadata.name}`),
    ...parts,
  });
  peers.client.installation ??= installed();
  const done = operate(peers.client, operator, end.signal);
  return {
    calls,
    async [Symbol.asyncDispose]() {
      end.abort();
      await done;
    },
  };
}

test.each([
  ["two versions", sites, ["reconcile plain"]],
  [
    "one version",
    unversioned,
    ["finalize deleted-Failed", "reconcile live-Failed", "reconcile plain"],
  ],
])(
  "with %s, an object with the label of 0.11.0's stand-ins is handled only if it cannot be one",
  async (_, of, expected) => {
    const peers = memoryClient();
    const target = { ...sites, namespace: "default" };
    for (const name of ["deleted-Failed", "live-Failed", "plain"]) {
      const metadata = { name, finalizers: [FINALIZER], ...labelsOf(name.split("-")[1]) };
      await peers.api.create(target, objectOf(V2, {}, metadata));
      if (name.startsWith("deleted")) await peers.api.delete({ ...target, name });
    }
    await using operator = running(of, peers);
    await untilTrue(() => operator.calls.includes("reconcile plain"));
    await peers.api.idle();
    expect(operator.calls).toEqual(expected);
  },
);

test("an operator has its Lease in the namespace of its manifests, and keeps its client's identity", async () => {
  const peers = memoryClient();
  peers.client.installation = installed();
  const client = peers.client.named("team");
  await peers.api.create({ ...sites, namespace: "shop" }, objectOf(V1, {}));
  const seen = Promise.withResolvers<Any>();
  const reconcile = async (_: object, tools: Any) => seen.resolve(tools.client);
  await using _ = running(unversioned, { ...peers, client }, { reconcile });
  expect(await seen.promise).toMatchObject({
    name: "team",
    fieldManager: "team",
    namespace: "ops",
  });
  expect(peers.api.all(leases)).toMatchObject([{ metadata: { name: "team", namespace: "ops" } }]);
  expect(client.inNamespace("default")).toBe(client);
});

test.each([
  ["a pod with the variable only serves", false, "1", []],
  ["a pod without it reconciles", false, "", ["reconcile a"]],
  ["another copy reconciles", true, "1", ["reconcile a"]],
])("KUBUN_OPERATOR_WEBHOOKS_ONLY: %s", async (_, isInProcess, value, calls) => {
  const peers = memoryClient();
  peers.client.installation = installed(isInProcess);
  await peers.api.create({ ...pods, namespace: "default" }, { metadata: { name: "a" } });
  log = "";
  process.env[WEBHOOKS_ONLY_VARIABLE] = value;
  using _variable = { [Symbol.dispose]: () => void delete process.env[WEBHOOKS_ONLY_VARIABLE] };
  await using operator = running(pods, peers, {
    finalize: undefined,
    healthAddress: `127.0.0.1:${freePort()}`,
  });
  await untilTrue(() => operator.calls.length > 0 || log.includes("Not reconciling"));
  await peers.api.idle();
  expect([operator.calls, peers.api.all(leases).length]).toEqual([calls, calls.length]);
});

test("the default finalizer has the client's name, as far as that is valid", () => {
  expect(defaultFinalizer("team/v1.2")).toBe(FINALIZER);
  expect(defaultFinalizer("My team!")).toMatch(/^operator\.kubun\.dev\/My-team-[\da-f]+$/);
});
