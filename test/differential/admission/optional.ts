// Scenarios that need a plugin which is off by default, or a configuration file.

import { types } from "../../../src/apiserver/testing/raw-requests.ts";
import { certificateRequest } from "../../../src/testing/certificates.ts";
import type { Body } from "./hooks.ts";
import {
  addWebhooks,
  claim,
  container,
  define,
  deployment,
  grant,
  groupOf,
  NAMESPACES,
  NODES,
  pod,
} from "./objects.ts";
import { addQuota, relabel, securityLabels, untilWarned } from "./plugins.ts";
import { dryRun, get, patch, post, remove, type Scenario, type Trial } from "./trial.ts";

const named = (name: string, more?: object): Body => ({ metadata: { name }, ...more });

/** Creates a namespace with annotations, and returns the path of its pods. */
async function podsUnder(t: Trial, i: number, annotations: object): Promise<string> {
  const name = `${t.name}-${i}`;
  await t.prepare(post(NAMESPACES, { metadata: { name, annotations } }));
  await t.prepare(post(`${NAMESPACES}/${name}/serviceaccounts`, named("default")));
  return `${NAMESPACES}/${name}/pods`;
}

export const selectors: Scenario = async (t) => {
  const pick = ({ spec }: Body): unknown => spec.nodeSelector;
  const nodeSelectors = [{}, { zone: "b" }, { disk: "ssd" }, { other: "a" }];
  for (const nodeSelector of nodeSelectors)
    await t.step(JSON.stringify(nodeSelector), dryRun(t.path("pods"), pod("", { nodeSelector })), {
      pick,
    });
  for (const [i, text] of ["", "a = b , c=", "a", "a!=b", "a=b,", "a==b", "a=b c", " "].entries()) {
    const pods = await podsUnder(t, i, { "scheduler.alpha.kubernetes.io/node-selector": text });
    await t.step(`annotation ${text}`, dryRun(pods, pod("a")), { pick });
  }
};

export const tolerations: Scenario = async (t) => {
  const pick = ({ spec }: Body): unknown => spec.tolerations;
  const allowed = "scheduler.alpha.kubernetes.io/tolerationsWhitelist";
  const defaults = "scheduler.alpha.kubernetes.io/defaultTolerations";
  const any = { operator: "Exists", effect: "NoExecute" };
  const listed = (toleration: object): string => JSON.stringify([any, toleration]);
  const namespaces = [
    {},
    { [allowed]: "", [defaults]: "" },
    { [allowed]: "null", [defaults]: "null" },
    { [allowed]: "{" },
    { [defaults]: "{}" },
    { [allowed]: listed({ key: "a", value: "1" }), [defaults]: "[]" },
    { [allowed]: listed({ operator: "Equal", value: "1" }), [defaults]: "[]" },
    { [allowed]: "", [defaults]: JSON.stringify([{ Key: "a", Operator: "Exists" }]) },
  ];
  const specs = [
    {},
    { tolerations: [{ key: "a", value: "1" }] },
    { tolerations: [{ key: "a", operator: "Equal", value: "1" }] },
    { containers: [container({ resources: { limits: { cpu: "1", "example.com/gpu": "1" } } })] },
  ];
  for (const [i, annotations] of namespaces.entries()) {
    const pods = await podsUnder(t, i, annotations);
    for (const [j, spec] of specs.entries())
      await t.step(`namespace ${i}, pod ${j}`, dryRun(pods, pod("a", spec)), { pick });
  }
};

export const images: Scenario = async (t) => {
  t.hooks.add("images", (review) => {
    const { image } = review.spec.containers.at(-1);
    if (image === "failing") return new Response("no", { status: 400 });
    const status = { allowed: !image.startsWith("bad"), reason: image.slice(3) };
    return { ...review, status: { ...status, auditAnnotations: { key: "value" } } };
  });
  const pods = t.path("pods");
  const annotations = { "a.image-policy.k8s.io/b": "c", other: "d" };
  for (const image of ["good", "good", "bad", "bad", "bad-reason", "failing"]) {
    const spec = { initContainers: [container({ name: "b", image })] };
    await t.step(image, post(pods, pod("", spec, { annotations })));
  }
  await t.step("create", post(pods, pod("a", { volumes: [{ name: "v", emptyDir: {} }] })));
  await t.step("status", patch(`${pods}/a/status`, {}));
  await t.step(
    "update",
    patch(`${pods}/a`, { spec: { containers: [container({ image: "b:1" })] } }, types.strategic),
  );
  for (const image of ["bad", "c:1"]) {
    const spec = { ephemeralContainers: [{ name: "debug", image }] };
    await t.step(`ephemeral ${image}`, patch(`${pods}/a/ephemeralcontainers`, { spec }));
  }
  await t.step("delete", remove(`${pods}/a`));
};

export const events: Scenario = async (t) => {
  const involvedObject = { namespace: t.name };
  const event = { metadata: { generateName: "gen-" }, involvedObject };
  await t.step("dry run", dryRun(t.path("events"), event));
  // The bucket refills, so only the form of a refusal can be compared.
  await t.waitFor(post(t.path("events"), event), "limit reached");
  await define(t, "Event");
  const apiVersion = `${groupOf(t)}/v1`;
  for (const name of ["a", "b", "c"]) {
    await t.step(
      `custom ${name}`,
      post(t.path("events", apiVersion), named(name, { apiVersion, kind: "Event" })),
    );
    const fields = {
      eventTime: "2020-01-01T00:00:00.000000Z",
      action: "a",
      reason: "a",
      type: "Normal",
    };
    const reporter = {
      reportingController: "a.b/c",
      reportingInstance: "a",
      regarding: involvedObject,
    };
    await t.step(
      `events.k8s.io ${name}`,
      post(t.path("events", "events.k8s.io/v1"), named(name, { ...fields, ...reporter })),
    );
  }
};

export const owners: Scenario = async (t) => {
  const path = t.path("configmaps");
  await grant(
    t,
    "writer",
    { apiGroups: [""], resources: ["configmaps", "pods/status"], verbs: ["create", "patch"] },
    { apiGroups: [""], resources: ["secrets/finalizers"], verbs: ["update"] },
  );
  await t.prepare(post(path, named("old")));
  await t.prepare(post(t.path("pods"), pod("a")));
  const options = { user: ["writer"] as const, pick: () => null };
  for (const kind of ["Secret", "Node", "Missing", "secret"])
    for (const blockOwnerDeletion of [false, true]) {
      const ownerReferences = [{ apiVersion: "v1", kind, name: "a", uid: "a", blockOwnerDeletion }];
      const metadata = { ownerReferences };
      const label = `${kind} ${blockOwnerDeletion}`;
      await t.step(
        `create ${label}`,
        dryRun(path, { metadata: { name: "a", ...metadata } }),
        options,
      );
      await t.step(`update ${label}`, patch(`${path}/old`, { metadata }), options);
      await t.step(`status ${label}`, patch(`${t.path("pods")}/a/status`, { metadata }), options);
    }
};

export const nodes: Scenario = async (t) => {
  const user = ["system:node:n1", "system:nodes", "system:masters"] as const;
  const step = (label: string, request: Body): Promise<Body> =>
    t.step(label, request, { user, pick: () => null });
  const labelled = (label: string): Body => ({
    metadata: { name: "n1", labels: { [label]: "a" } },
  });
  for (const label of ["a", "node-role.kubernetes.io/a", "node.kubernetes.io/a", "a.k8s.io/b"])
    await step(`label ${label}`, dryRun(NODES, labelled(label)));
  await step("generated name", dryRun(NODES, { metadata: { generateName: "gen-" } }));
  const { metadata } = await t.prepare(post(NODES, named("n1")));
  await step("taints", patch(`${NODES}/n1`, { spec: { taints: null } }));
  await step("taints by status", patch(`${NODES}/n1/status`, { spec: { taints: null } }));
  await step("delete", remove(`${NODES}/n1?dryRun=All`));
  const owner = { apiVersion: "v1", kind: "Node", name: "n1", uid: metadata.uid, controller: true };
  const mirror = { annotations: { "kubernetes.io/config.mirror": "a" }, ownerReferences: [owner] };
  const pods = t.path("pods");
  const sources = (source: object): object => ({ projected: { sources: [source] } });
  const volumes = [
    { emptyDir: {} },
    { configMap: { name: "a" } },
    { persistentVolumeClaim: { claimName: "a" } },
    { ephemeral: { volumeClaimTemplate: { spec: claim("", "1").spec } } },
    { csi: { driver: "a" } },
    { glusterfs: { endpoints: "a", path: "a" } },
    sources({ configMap: { name: "a" } }),
    sources({ downwardAPI: {} }),
  ];
  const { metadata: own } = await t.prepare(post(pods, pod("own", { nodeName: "n1" })));
  await t.prepare(post(pods, pod("other", { nodeName: "n2" })));
  const missingClaim = [{ name: "v", ...volumes[2] }];
  const { metadata: claiming } = await t.prepare(
    post(pods, pod("claiming", { nodeName: "n1", volumes: missingClaim })),
  );
  await t.waitFor(dryRun(`${pods}/claiming/eviction`, named("claiming")), "201", user);
  await t.waitFor(dryRun(pods, pod("a", { nodeName: "n1" }, mirror)), "201", user);
  for (const volume of volumes) {
    const spec = { nodeName: "n1", volumes: [{ name: "v", ...volume }] };
    await step(`mirror ${JSON.stringify(volume)}`, dryRun(pods, pod("a", spec, mirror)));
  }
  const resourceClaims = [{ name: "a", resourceClaimName: "a" }];
  await step("mirror claims", dryRun(pods, pod("a", { nodeName: "n1", resourceClaims }, mirror)));
  await step("no mirror", dryRun(pods, pod("", { nodeName: "n1" })));
  for (const name of ["own", "other"]) {
    await step(`update ${name}`, patch(`${pods}/${name}`, {}));
    await step(`resize ${name}`, patch(`${pods}/${name}/resize`, {}));
    await step(`status ${name}`, patch(`${pods}/${name}/status`, {}));
    await step(
      `labels ${name}`,
      patch(`${pods}/${name}/status`, { metadata: { labels: { a: "b" } } }),
    );
    await step(`evict ${name}`, dryRun(`${pods}/${name}/eviction`, named(name)));
    await step(`delete ${name}`, remove(`${pods}/${name}?dryRun=All`));
  }
  await step("deletecollection", remove(`${pods}?dryRun=All&fieldSelector=metadata.name=own`));
  const token = `${t.path("serviceaccounts")}/default/token`;
  for (const { name, uid } of [own, claiming, { name: "missing", uid: "a" }])
    for (const audiences of [[], ["a"], ["https://kubernetes.default.svc"], ["a", "b"]]) {
      const boundObjectRef = { apiVersion: "v1", kind: "Pod", name, uid };
      await step(
        `token ${name} ${audiences}`,
        post(token, { spec: { boundObjectRef, audiences } }),
      );
    }
  const claims = t.path("persistentvolumeclaims");
  await t.prepare(post(claims, claim("a", "1")));
  await step("claim", patch(`${claims}/a`, {}));
  await step("capacity", patch(`${claims}/a/status`, { status: { capacity: { storage: "1" } } }));
  await step("phase", patch(`${claims}/a/status`, { status: { phase: "Bound" } }));
  const leases = "/apis/coordination.k8s.io/v1/namespaces/kube-node-lease/leases";
  for (const name of ["n1", "n2"]) {
    await step(`lease ${name}`, post(leases, named(name)));
    await step(
      `CSINode ${name}`,
      dryRun("/apis/storage.k8s.io/v1/csinodes", named(name, { spec: { drivers: [] } })),
    );
    const request = await certificateRequest(`CN=system:node:${name}, O=system:nodes`);
    const spec = { request, signerName: "kubernetes.io/kubelet-serving", usages: ["server auth"] };
    await step(
      `CSR ${name}`,
      dryRun("/apis/certificates.k8s.io/v1/certificatesigningrequests", named(name, { spec })),
    );
  }
};

export const exempt: Scenario = async (t) => {
  const bad = { hostPID: true };
  for (const labels of [
    {},
    { enforce: "restricted" },
    { warn: "restricted" },
    { "audit-version": "v1.20" },
  ]) {
    const metadata = { name: "exempt-2", ...securityLabels(labels as Body) };
    await t.step(`create ${JSON.stringify(labels)}`, dryRun(NAMESPACES, { metadata }));
  }
  await t.step("pod", post(t.path("pods"), pod("a", bad)));
  await t.step("template", post(t.path("deployments", "apps/v1"), deployment("a", bad)));
  await relabel(t, { warn: "baseline" });
  await relabel(t, { enforce: "restricted", "enforce-version": "v1.30", audit: "baseline" });
};

export const defaults: Scenario = async (t) => {
  const pods = t.path("pods");
  const bad = { hostPID: true };
  await t.prepare(post("/apis/node.k8s.io/v1/runtimeclasses", named("sandbox", { handler: "a" })));
  await t.step("default levels", post(pods, pod("a", bad)));
  await t.step("exempt class", post(pods, pod("b", { ...bad, runtimeClassName: "sandbox" })));
  await t.step("exempt user", post(pods, pod("c", bad)), { user: ["trusted", "system:masters"] });
  await untilWarned(t, "and 1 other pod");
  await relabel(t, { enforce: "baseline" });
  await t.waitFor(dryRun(pods, pod("d", bad)), "403");
  await t.step("a default warn level that is stricter", post(pods, pod("d")));
  await t.step(
    "update in the exempt class",
    patch(`${pods}/b`, { metadata: { labels: { a: "b" } } }),
  );
};

export const limited: Scenario = async (t) => {
  const pods = t.path("pods");
  const claims = t.path("persistentvolumeclaims");
  const critical = pod("a", { priorityClassName: "system-cluster-critical" });
  const gold = { storageClassName: "gold" };
  const pick = (): null => null;
  await t.step("no quota for the scope", dryRun(pods, critical));
  await t.step("no quota for the class", dryRun(claims, claim("a", "1", gold)));
  const memory = (amount: string): Body =>
    pod("a", {
      containers: [container({ resources: { requests: { "ephemeral-storage": amount } } })],
    });
  for (const amount of ["0", "1"])
    await t.step(`usage of ${amount}`, dryRun(pods, memory(amount)), { pick });
  const values = ["system-node-critical", "system-cluster-critical"];
  const scopeSelector = {
    matchExpressions: [{ scopeName: "PriorityClass", operator: "In", values }],
  };
  await addQuota(t, "scope", { pods: "5" }, { scopeSelector });
  await addQuota(t, "class", { "gold.storageclass.storage.k8s.io/requests.storage": "5" });
  await t.waitFor(dryRun(claims, claim("a", "1", gold)), "201");
  await t.step("a quota for more classes", dryRun(pods, critical), { pick });
  await t.prepare(post(claims, claim("a", "1", gold)));
  await t.prepare(remove(`${t.path("resourcequotas")}/class`));
  await t.waitFor(dryRun(claims, claim("b", "1", gold)), "insufficient");
  await t.step(
    "an update that consumes nothing",
    patch(`${claims}/a`, { metadata: { labels: { a: "b" } } }),
  );
};

export const others: Scenario = async (t) => {
  const services = t.path("services");
  const spec = { ports: [{ port: 1 }], externalIPs: ["192.0.2.2"] };
  await t.step("externalIPs", post(services, { metadata: { generateName: "gen-" }, spec }));
  const requiredDuringSchedulingIgnoredDuringExecution = [{ topologyKey: "zone" }];
  const affinity = { podAntiAffinity: { requiredDuringSchedulingIgnoredDuringExecution } };
  await t.step("anti-affinity", post(t.path("pods"), pod("", { affinity })));
  const labels = { "topology.kubernetes.io/zone": "a", "topology.kubernetes.io/other": "b" };
  await t.step("node", post(NODES, { metadata: { name: "zoned", labels } }));
  await t.waitFor(dryRun(t.path("pods"), pod("a", { nodeName: "zoned" })), "topology");
  const own = { labels: { "topology.kubernetes.io/zone": "mine" } };
  await t.step("topology labels", dryRun(t.path("pods"), pod("a", { nodeName: "zoned" }, own)));
  await addWebhooks(t, "validating", { name: "validating" });
  for (const [name, kind] of Object.entries({ a: "Node", b: undefined, c: "Node" })) {
    await t.prepare(post(t.path("pods"), pod(name, {}, own)));
    const metadata = { name, labels: { given: "a" } };
    const path = name === "c" ? t.path("bindings") : `${t.path("pods")}/${name}/binding`;
    await t.step(`binding ${name}`, post(path, { metadata, target: { kind, name: "zoned" } }));
    t.note(
      `bound ${name}`,
      (await t.prepare({ method: "GET", path: `${t.path("pods")}/${name}` })).metadata.labels,
    );
  }
};

export const namespaces: Scenario = async (t) => {
  const missing = `${NAMESPACES}/missing/configmaps`;
  await t.step("dry run", dryRun(missing, named("a")));
  await t.step("create", post(missing, named("a")));
  await t.step("the provisioned namespace", get(`${NAMESPACES}/missing`));
  await t.step("invalid name", post(`${NAMESPACES}/Missing/configmaps`, named("a")));
  await t.step("delete the default one", remove(`${NAMESPACES}/default?dryRun=All`), {
    pick: () => null,
  });
  await t.step(
    "system class",
    remove("/apis/scheduling.k8s.io/v1/priorityclasses/system-node-critical"),
  );
};
