// Which requests Pod Security checks, and what it tells the client and the audit log.
import { describe, expect, test } from "bun:test";
import type { Status } from "../../../api/status.ts";
import {
  type KindName,
  PluginHarness,
  type RequestOptions,
  refusalOf,
} from "../../testing/plugin-harness.ts";
import { podSecurity } from "./mod.ts";

type Labels = Record<string, string>;

interface Setup extends RequestOptions {
  /** Those of the namespace "n", without their prefix. */
  readonly labels?: Labels;
  readonly defaults?: Labels;
  readonly pods?: object[];
}

interface Outcome {
  readonly refusal?: Status | undefined;
  readonly warnings: readonly string[];
  /** The audit annotations, without their prefix. */
  readonly audit: Labels;
}

const PREFIX = "pod-security.kubernetes.io/";
const HOST_PID = 'PodSecurity "baseline:latest": host namespaces (hostPID=true)';
const exemptions = { usernames: ["root"], namespaces: ["exempt"], runtimeClasses: ["sandbox"] };
const everyMode = { enforce: "baseline", audit: "baseline", warn: "baseline" };
const nothing: Outcome = { warnings: [], audit: {} };

const mapKeys = (labels: Labels, map: (key: string) => string): Labels =>
  Object.fromEntries(Object.entries(labels).map(([key, value]) => [map(key), value]));
const namespaceOf = (labels: Labels, name = "n"): object => ({
  metadata: { name, labels: mapKeys(labels, (key) => PREFIX + key) },
});
const podOf = (spec?: object, metadata?: object): object => ({
  metadata: { name: "p", namespace: "n", ...metadata },
  spec: { hostPID: true, containers: [{ name: "c", image: "i" }], ...spec },
});
const deploymentOf = (spec?: object, metadata?: object): object => ({
  metadata: { name: "d", namespace: "n", ...metadata },
  spec: { template: podOf(spec) },
});

async function check(
  kind: KindName,
  object: object,
  { labels = {}, defaults = {}, pods = [], ...options }: Setup = {},
): Promise<Outcome> {
  const cluster = new PluginHarness()
    .store("v1/Namespace", namespaceOf(labels), namespaceOf(labels, "exempt"))
    .store("v1/Pod", ...pods);
  const plugin = cluster.plugin(podSecurity, { PodSecurity: { defaults, exemptions } });
  const request = cluster.request(kind, object, options);
  return {
    refusal: await refusalOf(() => plugin.validate!(request)),
    warnings: request.warnings,
    audit: mapKeys(request.auditAnnotations, (key) => key.replace(PREFIX, "")),
  };
}

describe("a pod", () => {
  const isRefused = async (pod: object, setup?: Setup): Promise<boolean> =>
    (await check("v1/Pod", pod, { labels: everyMode, ...setup })).refusal !== undefined;

  test("that violates the enforced level is refused and audited, without a warning", async () => {
    expect(await check("v1/Pod", podOf(), { labels: everyMode })).toEqual({
      refusal: expect.objectContaining({
        code: 403,
        message: `pods "p" is forbidden: violates ${HOST_PID}`,
      }),
      warnings: [],
      audit: {
        "enforce-policy": "baseline:latest",
        "audit-violations": `would violate ${HOST_PID}`,
      },
    });
  });

  test("that meets every level is admitted without a warning", async () => {
    expect(await check("v1/Pod", podOf({ hostPID: false }), { labels: everyMode })).toEqual({
      warnings: [],
      audit: { "enforce-policy": "baseline:latest" },
    });
  });

  test("is admitted by the modes warn and audit, each of which reports it", async () => {
    const audit = { "enforce-policy": "privileged:latest" };
    expect(await check("v1/Pod", podOf(), { labels: { warn: "baseline" } })).toEqual({
      warnings: [`would violate ${HOST_PID}`],
      audit,
    });
    expect(await check("v1/Pod", podOf(), { labels: { audit: "baseline" } })).toEqual({
      warnings: [],
      audit: { ...audit, "audit-violations": `would violate ${HOST_PID}` },
    });
  });

  test("is audited as privileged:latest if no mode has a level, whatever the version", async () => {
    expect(await check("v1/Pod", podOf(), { labels: { "enforce-version": "v1.30" } })).toEqual({
      warnings: [],
      audit: { "enforce-policy": "privileged:latest" },
    });
  });

  test("gets the configured default, unless its namespace has a label", async () => {
    const defaults = { enforce: "baseline" };
    expect(await isRefused(podOf(), { defaults, labels: {} })).toBe(true);
    expect(await isRefused(podOf(), { defaults, labels: { enforce: "privileged" } })).toBe(false);
  });

  test("causes no warning in a privileged namespace if only enforce has a default", async () => {
    const setup = { defaults: { enforce: "baseline" }, labels: { enforce: "privileged" } };
    expect((await check("v1/Pod", podOf(), setup)).warnings).toEqual([]);
  });

  test("is checked through every subresource that can change its spec, but not when deleted", async () => {
    expect(await isRefused(podOf(), { subresource: "ephemeralcontainers" })).toBe(true);
    expect(await isRefused(podOf(), { subresource: "status" })).toBe(false);
    expect(await isRefused(podOf(), { operation: "delete" })).toBe(false);
  });

  test.each(["containers", "initContainers", "ephemeralContainers"])(
    "is checked again only if an update changes the number or images of its %s",
    async (field) => {
      const running = (...images: string[]): object =>
        podOf({ [field]: images.map((image, i) => ({ name: `c${i}`, image })) });
      const old = running("a", "b");
      expect(await isRefused(running("a", "b"), { old })).toBe(false);
      expect(await isRefused(running("a", "a"), { old })).toBe(true);
      expect(await isRefused(running("a", "b", "a"), { old })).toBe(true);
      expect(await isRefused(running("a"), { old })).toBe(true);
    },
  );
});

describe.each([
  ["v1/Pod", podOf],
  ["apps/v1/Deployment", deploymentOf],
] as const)("a %s", (kind, objectOf) => {
  test("is exempt by namespace, user or RuntimeClass, and the audit log says by which", async () => {
    const labels = everyMode;
    const context = { user: { name: "root", groups: [] } };
    expect([
      await check(kind, objectOf({}, { namespace: "exempt" }), { labels }),
      await check(kind, objectOf(), { labels, context }),
      await check(kind, objectOf({ runtimeClassName: "sandbox" }), { labels }),
    ]).toEqual(
      ["namespace", "user", "runtimeClass"].map((exempt) => ({ warnings: [], audit: { exempt } })),
    );
    const other = await check(kind, objectOf({ runtimeClassName: "other" }), { labels });
    expect(other.audit).toHaveProperty("audit-violations");
  });

  test("in a namespace with an invalid label has the error in its audit event", async () => {
    expect((await check(kind, objectOf(), { labels: { warn: "bogus" } })).audit.error).toBe(
      `Failed to parse policy: metadata.labels[${PREFIX}warn]: Invalid value: "bogus": must be one of privileged, baseline, restricted`,
    );
  });
});

describe("a pod template", () => {
  const checkDeployment = (setup: Setup, spec?: object): Promise<Outcome> =>
    check("apps/v1/Deployment", deploymentOf(spec), { labels: everyMode, ...setup });

  test("is never refused, but causes a warning and an audit annotation", async () => {
    const text = `would violate ${HOST_PID}`;
    const [warnings, audit] = [[text], { "audit-violations": text }];
    expect(await checkDeployment({})).toEqual({ warnings, audit });
    expect(await checkDeployment({ context: { audit: undefined } })).toEqual({
      ...nothing,
      warnings,
    });
    expect(await checkDeployment({ context: { warn: undefined } })).toEqual({ ...nothing, audit });
  });

  test("is not checked without a level, through a subresource, or if it is absent", async () => {
    expect(await checkDeployment({ labels: {} }, { runtimeClassName: "sandbox" })).toEqual(nothing);
    expect(await checkDeployment({ subresource: "status" })).toEqual(nothing);
    const controller = { metadata: { name: "r", namespace: "n" }, spec: {} };
    const setup = { labels: everyMode };
    expect(await check("v1/ReplicationController", controller, setup)).toEqual(nothing);
  });
});

describe("a namespace", () => {
  const relabel = (from: Labels | undefined, to: Labels, setup?: Setup): Promise<Outcome> =>
    check("v1/Namespace", namespaceOf(to), {
      old: from && namespaceOf(from),
      pods: [podOf()],
      ...setup,
    });
  const baseline = { enforce: "baseline" };
  const heading = (standard = "baseline:latest"): string =>
    `existing pods in namespace "n" violate the new PodSecurity enforce level "${standard}"`;

  test("may keep an invalid label, but not get one", async () => {
    const bogus = { audit: "bogus" };
    expect((await relabel(undefined, bogus)).refusal?.code).toBe(422);
    expect((await relabel({}, bogus)).refusal?.code).toBe(422);
    expect((await relabel({ audit: "other" }, bogus)).refusal?.code).toBe(422);
    expect(await relabel(bogus, bogus)).toEqual(nothing);
    expect(await relabel(bogus, {})).toEqual(nothing);
  });

  test("warns of its pods if the enforced level rises or its version changes", async () => {
    const line = "p: host namespaces";
    expect((await relabel({}, baseline)).warnings).toEqual([heading(), line]);
    const pinned = { ...baseline, "enforce-version": "v1.30" };
    expect((await relabel(baseline, pinned)).warnings).toEqual([heading("baseline:v1.30"), line]);
    expect(await relabel(baseline, baseline)).toEqual(nothing);
    expect(await relabel({ enforce: "restricted" }, baseline)).toEqual(nothing);
    expect(await relabel(undefined, baseline)).toEqual(nothing);
    expect(await relabel({}, baseline, { context: { warn: undefined } })).toEqual(nothing);
  });

  test("does not warn of pods that comply, are exempt, or are in another namespace", async () => {
    const pods = [
      podOf({ hostPID: false }),
      podOf({ runtimeClassName: "sandbox" }, { name: "q" }),
      podOf({}, { namespace: "other" }),
    ];
    expect(await relabel({}, baseline, { pods })).toEqual(nothing);
  });

  test("has one warning for the pods that violate the same rules", async () => {
    const volumes = [{ name: "v", hostPath: { path: "/" } }];
    const pods = [
      ...["a", "b", "c"].map((name) => podOf({}, { name })),
      ...["d", "e"].map((name) => podOf({ volumes }, { name })),
    ];
    expect((await relabel({}, baseline, { pods })).warnings).toEqual([
      heading(),
      "a (and 2 other pods): host namespaces",
      "d (and 1 other pod): host namespaces, hostPath volumes",
    ]);
  });

  test("checks at most 3000 pods, and one of each controller first", async () => {
    const ownerReferences = [{ uid: "owner", controller: true }];
    const replicas = Array.from({ length: 3000 }, (_, i) =>
      podOf({}, { name: `a${i}`, ownerReferences }),
    );
    expect((await relabel({}, baseline, { pods: replicas })).warnings).toEqual([
      heading(),
      "a0 (and 2999 other pods): host namespaces",
    ]);
    const volumes = [{ name: "v", hostPath: { path: "/" } }];
    const pods = [...replicas, podOf({ hostPID: false, volumes }, { name: "z", uid: "z" })];
    expect((await relabel({}, baseline, { pods })).warnings).toEqual([
      "new PodSecurity enforce level only checked against the first 3000 of 3001 existing pods",
      heading(),
      "a0 (and 2998 other pods): host namespaces",
      "z: hostPath volumes",
    ]);
  });

  test("that is exempt has no warning when it stops enforcing a level", async () => {
    const old = namespaceOf({ ...baseline, "enforce-version": "v1.30" }, "exempt");
    const next = namespaceOf({ audit: "baseline" }, "exempt");
    expect(await check("v1/Namespace", next, { old })).toEqual(nothing);
  });

  test.each<[Labels, Labels, string | undefined]>([
    [baseline, {}, "enforce=baseline:latest"],
    [{ ...baseline, audit: "privileged" }, {}, "enforce=baseline:latest"],
    [
      { ...baseline, audit: "restricted" },
      baseline,
      "enforce=baseline:latest, audit=restricted:latest",
    ],
    [{ "enforce-version": "v1.30" }, baseline, "enforce=baseline:v1.30"],
    [
      { enforce: "privileged", audit: "baseline" },
      { ...baseline, audit: "baseline" },
      "audit=baseline:latest",
    ],
    [everyMode, everyMode, undefined],
    [{ "audit-version": "v1.30" }, baseline, undefined],
    [{ enforce: "privileged" }, baseline, undefined],
  ])(
    "that is exempt and has the labels %j, under the defaults %j, warns that it ignores %p",
    async (labels, defaults, ignored) => {
      const { warnings } = await check("v1/Namespace", namespaceOf(labels, "exempt"), { defaults });
      const text = `namespace "exempt" is exempt from Pod Security, and the policy (${ignored}) will be ignored`;
      expect(warnings).toEqual(ignored ? [text] : []);
    },
  );
});

test("the pod_security_* metrics count decisions, exemptions and invalid labels", async () => {
  const versions = { "enforce-version": "v1.30", "audit-version": "v1.999" };
  const cluster = new PluginHarness().store(
    "v1/Namespace",
    namespaceOf({ ...everyMode, ...versions }),
    namespaceOf({ audit: "other" }, "invalid"),
  );
  const plugin = cluster.plugin(podSecurity, { PodSecurity: { defaults: {}, exemptions } });
  const requests = [
    cluster.request("v1/Pod", podOf()),
    cluster.request("v1/Pod", podOf({}, { namespace: "exempt" })),
    cluster.request("v1/Pod", podOf({}, { namespace: "invalid" })),
    cluster.request("apps/v1/Deployment", deploymentOf()),
  ];
  for (const request of requests) await refusalOf(() => plugin.validate!(request));
  const samples = cluster.source.metrics.text().match(/^pod_security_.* [1-9]$/gm)!;
  expect(samples.map((line) => line.replace(/pod_security_|\w+=|"/g, "")).sort()).toEqual([
    "errors_total{false,create,pod,} 1",
    "evaluations_total{allow,enforce,privileged,latest,create,pod,} 1",
    "evaluations_total{deny,audit,baseline,future,create,controller,} 1",
    "evaluations_total{deny,audit,baseline,future,create,pod,} 1",
    "evaluations_total{deny,enforce,baseline,v1.30,create,pod,} 1",
    "evaluations_total{deny,warn,baseline,latest,create,controller,} 1",
    "exemptions_total{create,pod,} 1",
  ]);
});
