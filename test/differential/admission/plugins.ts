// The plugins that are on by default, and their exemptions.
import { types } from "../../../src/apiserver/testing/raw-requests.ts";
import { certificateRequest } from "../../../src/testing/certificates.ts";
import type { Body } from "./hooks.ts";
import { claim, container, deployment, grant, NAMESPACES, pod } from "./objects.ts";
import { dryRun, patch, post, put, remove, type Scenario, type Trial } from "./trial.ts";

const named = (name: string, more?: object): Body => ({ metadata: { name }, ...more });
const debugging = (more?: object): object => ({
  spec: { ephemeralContainers: [{ name: "debug", image: "a:1", ...more }] },
});

const lifecycle: Scenario = async (t) => {
  for (const name of ["default", "kube-system", "kube-public", "kube-node-lease"])
    await t.step(name, remove(`${NAMESPACES}/${name}?dryRun=All`), { pick: () => null });
  const missing = `${NAMESPACES}/missing`;
  await t.step("create in a missing one", post(`${missing}/configmaps`, named("a")));
  await t.step("update in a missing one", put(`${missing}/configmaps/a`, named("a")));
  await t.step("PUT in a missing one", put(`${missing}/endpoints/a`, named("a")));
  await t.step("delete in a missing one", remove(`${missing}/configmaps/a`));
  await t.prepare(post(t.path("pods"), pod("a")));
  await t.prepare(remove(`${NAMESPACES}/${t.name}`));
  await t.step("create", post(t.path("configmaps"), { metadata: { generateName: "gen-" } }));
  await t.step("create by PUT", put(`${t.path("endpoints")}/a`, named("a")));
  await t.step("update", patch(`${t.path("serviceaccounts")}/default`, {}));
  await t.step("token", post(`${t.path("serviceaccounts")}/default/token`, { spec: {} }));
  await t.step(
    "binding",
    post(`${t.path("pods")}/a/binding`, named("a", { target: { name: "x" } })),
  );
  await t.step("eviction", post(`${t.path("pods")}/a/eviction`, named("a")));
  const spec = { user: "a", resourceAttributes: { namespace: t.name, verb: "get" } };
  const reviews = t.path("localsubjectaccessreviews", "authorization.k8s.io/v1");
  await t.step("review", post(reviews, { spec }), { pick: ({ status }) => status });
};

const accounts: Scenario = async (t) => {
  const annotations = { "kubernetes.io/enforce-mountable-secrets": "T" };
  await t.prepare(
    post(t.path("serviceaccounts"), {
      metadata: { name: "strict", annotations },
      secrets: [{ name: "good" }],
      imagePullSecrets: [{ name: "pull" }],
    }),
  );
  const strict = { serviceAccountName: "strict" };
  const envFrom = [{ secretRef: { name: "bad" } }];
  const mountPath = "/var/run/secrets/kubernetes.io/serviceaccount";
  const secret = { name: "v", secret: { secretName: "bad" } };
  const specs = {
    "missing account": { serviceAccountName: "missing" },
    "deprecated field": { serviceAccount: "strict" },
    "own volume": { volumes: [{ name: "kube-api-access-mine", emptyDir: {} }] },
    "own mount": {
      volumes: [secret],
      containers: [container({ volumeMounts: [{ name: "v", mountPath }] })],
    },
    "no token": { automountServiceAccountToken: false },
    "secret volume": { ...strict, volumes: [secret] },
    "secret volume in an invalid pod": { ...strict, volumes: [secret], restartPolicy: "No" },
    envFrom: { ...strict, initContainers: [container({ name: "b", envFrom })] },
    "pull secret": { ...strict, imagePullSecrets: [{ name: "bad" }] },
  };
  const mirror = { annotations: { "kubernetes.io/config.mirror": "" } };
  const pods = t.path("pods");
  for (const [label, spec] of Object.entries(specs)) {
    await t.step(label, dryRun(pods, pod("", spec)));
    await t.step(`mirror: ${label}`, dryRun(pods, pod("a", { ...spec, nodeName: "x" }, mirror)));
  }
  await t.prepare(post(pods, pod("a", strict)));
  await t.step("ephemeral", patch(`${pods}/a/ephemeralcontainers`, debugging({ envFrom })));
  await t.prepare(remove(`${t.path("serviceaccounts")}/strict`));
  await t.waitFor(dryRun(pods, pod("b", strict)), "not found");
  await t.step("ephemeral without account", patch(`${pods}/a/ephemeralcontainers`, debugging()));
  await t.step("update without account", patch(`${pods}/a`, {}), { pick: () => null });
};

const classes: Scenario = async (t) => {
  const pods = t.path("pods");
  const priorities = "/apis/scheduling.k8s.io/v1/priorityclasses";
  await t.prepare(post(priorities, named("low", { value: 5, preemptionPolicy: "Never" })));
  await t.waitFor(dryRun(pods, pod("a", { priorityClassName: "low" })), "201");
  const tolerations = [
    { key: "a", operator: "Exists" },
    { key: "b", value: "1" },
  ];
  const runtimes = "/apis/node.k8s.io/v1/runtimeclasses";
  const scheduling = { nodeSelector: { a: "1" }, tolerations };
  const overhead = { podFixed: { cpu: "1", memory: "1Ki" } };
  await t.prepare(post(runtimes, named("full", { handler: "a", overhead, scheduling })));
  await t.prepare(post(runtimes, named("empty", { handler: "a", overhead: {}, scheduling: {} })));
  const narrow = { key: "a", operator: "Equal", value: "1", effect: "NoSchedule" };
  const full = { runtimeClassName: "full" };
  const specs = [
    { priorityClassName: "missing" },
    { priorityClassName: "low", priority: 6 },
    { priorityClassName: "low", preemptionPolicy: "PreemptLowerPriority" },
    { preemptionPolicy: "Never" },
    { runtimeClassName: "missing" },
    { runtimeClassName: "" },
    { ...full, nodeSelector: { a: "2" } },
    { ...full, overhead: { cpu: "1000m", memory: "1024" } },
    { ...full, overhead: { cpu: "2" } },
    { ...full, overhead: {} },
    { ...full, tolerations: [narrow, { key: "b", operator: "Exists" }] },
    { ...full, tolerations: [{ operator: "Exists" }] },
    { runtimeClassName: "empty", tolerations: [narrow, narrow] },
    { runtimeClassName: "empty", overhead: { cpu: "1" } },
    { tolerations: [{ key: "node.kubernetes.io/not-ready", effect: "NoSchedule" }] },
  ];
  for (const spec of specs) await t.step(JSON.stringify(spec), dryRun(pods, pod("", spec)));
  await t.step("system class", remove(`${priorities}/system-node-critical?dryRun=All`));
};

const limits: Scenario = async (t) => {
  const pods = t.path("pods");
  const claims = t.path("persistentvolumeclaims");
  const ranges = [
    { type: "Container", min: { cpu: "10m" }, max: { cpu: "2" }, default: { cpu: "1" } },
    { type: "Pod", max: { cpu: "3" }, maxLimitRequestRatio: { cpu: "4" } },
    { type: "PersistentVolumeClaim", min: { storage: "1Gi" }, max: { storage: "2Gi" } },
  ];
  await t.prepare(post(t.path("limitranges"), named("a", { spec: { limits: ranges } })));
  await t.waitFor(dryRun(pods, pod("a")), "LimitRanger");
  const using = (name: string, request: string, limit: string, more?: object): object =>
    container({ name, resources: { requests: { cpu: request }, limits: { cpu: limit } }, ...more });
  const specs = {
    defaults: { initContainers: [container({ name: "b" })] },
    small: { containers: [using("a", "1m", "1m")] },
    ratio: { containers: [using("a", "100m", "1")] },
    sum: { containers: [using("a", "2", "2"), using("b", "2", "2")] },
    init: { initContainers: [using("b", "2", "2"), using("c", "2", "2")] },
    sidecar: {
      initContainers: [using("b", "2", "2", { restartPolicy: "Always" }), using("c", "2", "2")],
    },
    "pod level": { resources: { limits: { cpu: "4" } } },
  };
  for (const [label, spec] of Object.entries(specs))
    await t.step(label, dryRun(pods, pod("a", spec)));
  await t.prepare(post(pods, pod("a")));
  await t.step(
    "resize",
    patch(`${pods}/a/resize`, { spec: { containers: [using("a", "3", "3")] } }, types.strategic),
  );
  await t.step("ephemeral", patch(`${pods}/a/ephemeralcontainers`, debugging()));
  for (const size of ["1Mi", "1Gi", "3Gi"]) await t.step(size, dryRun(claims, claim("a", size)));
};

export async function addQuota(t: Trial, name: string, hard: Body, spec?: object): Promise<void> {
  const quotas = t.path("resourcequotas");
  const used = Object.fromEntries(Object.keys(hard).map((key) => [key, "0"]));
  await t.prepare(post(quotas, named(name, { spec: { hard, ...spec } })));
  await t.prepare(patch(`${quotas}/${name}/status`, { status: { hard, used } }));
}

const quotas: Scenario = async (t) => {
  const pods = t.path("pods");
  const cpu = (amount: string): Body => ({
    containers: [container({ resources: { requests: { cpu: amount } } })],
  });
  const counted = ["events", "events.events.k8s.io", "bindings", "serviceaccounts", "endpoints"];
  const counts = Object.fromEntries(counted.map((name) => [`count/${name}`, "0"]));
  await addQuota(t, "deadline", { cpu: "100m" }, { scopes: ["Terminating"] });
  await addQuota(t, "all", {
    cpu: "1",
    "services.nodeports": "1",
    "requests.storage": "1",
    ...counts,
  });
  await t.waitFor(dryRun(pods, pod("a", cpu("2"))), "exceeded quota: all");
  await t.step("no request", post(pods, pod("")));
  await t.step("within", post(pods, pod("a", cpu("600m"))));
  await t.step("beyond", post(pods, pod("b", cpu("600m"))));
  await t.step("into a scope", patch(`${pods}/a`, { spec: { activeDeadlineSeconds: 5 } }));
  await t.step("resize", patch(`${pods}/a/resize`, { spec: cpu("2") }, types.strategic));
  await t.step(
    "event",
    post(t.path("events"), named("a", { involvedObject: { namespace: t.name } })),
  );
  await t.step("binding", post(t.path("bindings"), named("a", { target: { name: "x" } })));
  const pick = (): null => null;
  await t.step("token", post(`${t.path("serviceaccounts")}/default/token`, { spec: {} }), { pick });
  await t.step("create by PUT", put(`${t.path("endpoints")}/a`, named("a")));
  const ports = [1, 2].map((port) => ({ name: `p${port}`, port }));
  await t.step(
    "node ports",
    post(t.path("services"), named("a", { spec: { type: "NodePort", ports } })),
  );
  await t.step("storage", post(t.path("persistentvolumeclaims"), claim("a", "2")));
};

const storage: Scenario = async (t) => {
  const claims = t.path("persistentvolumeclaims");
  const classes = "/apis/storage.k8s.io/v1/storageclasses";
  const annotations = { "storageclass.beta.kubernetes.io/is-default-class": "true" };
  await t.prepare(
    post(classes, named("growing", { provisioner: "a", allowVolumeExpansion: true })),
  );
  await t.prepare(post(classes, { metadata: { name: "fixed", annotations }, provisioner: "a" }));
  await t.waitFor(dryRun(claims, claim("a", "1")), "fixed");
  for (const [i, storageClassName] of [undefined, "", "growing", "missing"].entries()) {
    const grow = patch(`${claims}/c${i}`, { spec: claim("", "2").spec });
    await t.step(
      `class ${storageClassName}`,
      post(claims, claim(`c${i}`, "1", { storageClassName })),
    );
    await t.prepare(patch(`${claims}/c${i}/status`, { status: { phase: "Bound" } }));
    await t.step(`resize ${storageClassName}`, grow);
  }
  await t.prepare(remove(`${classes}/fixed`));
  const attributes = named("a", { driverName: "a", parameters: { a: "b" } });
  await t.step("finalizer", dryRun("/apis/storage.k8s.io/v1/volumeattributesclasses", attributes));
  const isDefault = { "ingressclass.kubernetes.io/is-default-class": "true" };
  const ingressClass = {
    metadata: { name: "a", annotations: isDefault },
    spec: { controller: "a.b/c" },
  };
  await t.prepare(post("/apis/networking.k8s.io/v1/ingressclasses", ingressClass));
  const ingresses = t.path("ingresses", "networking.k8s.io/v1");
  const spec = { defaultBackend: { service: { name: "a", port: { number: 1 } } } };
  await t.waitFor(dryRun(ingresses, named("a", { spec })), '"ingressClassName":"a"');
  const metadata = { name: "a", annotations: { "kubernetes.io/ingress.class": "" } };
  await t.step("annotated Ingress", dryRun(ingresses, { metadata, spec }));
};

const certificates: Scenario = async (t) => {
  const path = "/apis/certificates.k8s.io/v1/certificatesigningrequests";
  const request = async (subject: string, signerName: string): Promise<Body> =>
    named("a", {
      spec: { request: await certificateRequest(subject), signerName, usages: ["client auth"] },
    });
  const masters = await request("CN=a, O=system:masters", "kubernetes.io/kube-apiserver-client");
  await t.step("masters", post(path, masters));
  await t.prepare(post(path, await request("CN=a", "example.com/a")));
  const resources = ["status", "approval"].map((name) => `certificatesigningrequests/${name}`);
  await grant(t, "clerk", { apiGroups: ["certificates.k8s.io"], resources, verbs: ["patch"] });
  const options = { user: ["clerk"] as const, pick: () => null };
  for (const subresource of ["status", "approval"])
    for (const type of ["", "Approved", "Failed", "Other"]) {
      const status = type ? { conditions: [{ type, status: "True" }] } : {};
      const change = patch(`${path}/a/${subresource}?dryRun=All`, { status });
      await t.step(`${subresource} ${type}`, change, options);
    }
};

export const securityLabels = (labels: Record<string, string | null>): object => ({
  labels: Object.fromEntries(
    Object.entries(labels).map(([mode, value]) => [`pod-security.kubernetes.io/${mode}`, value]),
  ),
});

/** Sets labels of Pod Security on the scenario's namespace. */
export async function relabel(t: Trial, labels: Record<string, string | null>): Promise<void> {
  await t.step(
    JSON.stringify(labels),
    patch(`${NAMESPACES}/${t.name}`, { metadata: securityLabels(labels) }),
  );
}

/** Waits until upstream's cache has the pods that a stricter level would warn of. */
export async function untilWarned(t: Trial, text: string): Promise<void> {
  const metadata = securityLabels({ enforce: "baseline" });
  await t.waitFor(patch(`${NAMESPACES}/${t.name}?dryRun=All`, { metadata }), text);
}

const security: Scenario = async (t) => {
  const pods = t.path("pods");
  const bad = { hostPID: true };
  for (const name of ["a", "b"]) await t.prepare(post(pods, pod(name, bad)));
  await t.prepare(post(t.path("deployments", "apps/v1"), deployment("a", bad)));
  await untilWarned(t, "and 1 other pod");
  await relabel(t, { enforce: "bad" });
  await relabel(t, { enforce: "baseline", audit: "restricted", "warn-version": "v1.20" });
  await t.waitFor(dryRun(pods, pod("c", bad)), "violates");
  await t.step("create", post(pods, pod("", bad)));
  await t.step("label", patch(`${pods}/a`, { metadata: { labels: { a: "b" } } }));
  const image = { spec: { containers: [container({ image: "b" })] } };
  await t.step("image", patch(`${pods}/a`, image, types.strategic));
  await t.step("status", patch(`${pods}/a/status`, image, types.strategic));
  await t.step("resize", patch(`${pods}/a/resize`, {}));
  await t.step("ephemeral", patch(`${pods}/a/ephemeralcontainers`, debugging()));
  await t.step("eviction", post(`${pods}/a/eviction`, named("a")));
  const deployments = t.path("deployments", "apps/v1");
  await t.step("template", patch(`${deployments}/a`, {}));
  await t.step("scale", patch(`${deployments}/a/scale`, { spec: { replicas: 2 } }));
  await t.step(
    "podtemplate",
    post(t.path("podtemplates"), named("a", { template: pod("a", bad) })),
  );
};

export const pluginScenarios: Readonly<Record<string, Scenario>> = {
  lifecycle,
  accounts,
  classes,
  limits,
  quotas,
  storage,
  certificates,
  security,
};
