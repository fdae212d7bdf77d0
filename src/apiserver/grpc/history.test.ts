// @integration
import { afterAll, beforeAll, expect, test } from "bun:test";
import * as fs from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { messageOfRule } from "../../client/fault-rule.ts";
import { loadKubeconfig } from "../../client/kubeconfig.ts";
import {
  Change_Type,
  Code,
  connectServices,
  type Services,
  servicesOf,
} from "../../client/services.ts";
import { MemoryStore } from "../../store/memory.ts";
import { startApiServer, type TestApiServer } from "../../testing/api-server.ts";
import { historyText } from "../../testing/history.ts";
import { Encryption } from "../encryption/mod.ts";
import { FaultInjector } from "../faults/injector.ts";

const MAPS = "/api/v1/namespaces/default/configmaps";
const SECRETS = "/api/v1/namespaces/default/secrets";
const MERGE = "application/merge-patch+json";
const LAST_APPLIED = "kubectl.kubernetes.io/last-applied-configuration";

const root = fs.mkdtempSync(join(tmpdir(), "kubun-history-"));
const historyIn = (name: string) => ({ dir: join(root, name), maxBytes: 2 ** 24 });
const store = new MemoryStore();
let s: TestApiServer;
let admin: Services;

beforeAll(async () => {
  s = await startApiServer({ store: store.client(), history: historyIn("first") });
  admin = await connectServices({ kubeconfig: s.kubeconfig });
});
afterAll(async () => {
  admin?.[Symbol.dispose]();
  await s?.[Symbol.asyncDispose]();
  store.stop();
  fs.rmSync(root, { recursive: true });
});

const of = (resource: string, name: string) => ({
  resource,
  namespace: "default",
  name,
  withObjects: true,
});

test("each change has its time, objects and user, also a delete by impersonation at another API server", async () => {
  await using other = await startApiServer({ store: store.client(), history: historyIn("second") });
  const started = Date.now();
  await s.call("POST", `${MAPS}?fieldManager=first`, { metadata: { name: "m" }, data: { a: "1" } });
  await s.call("PATCH", `${MAPS}/m?dryRun=All`, { data: { a: "never" } }, MERGE);
  await s.call("PATCH", `${MAPS}/m`, { data: { a: "2" } }, MERGE);
  using bob = servicesOf({
    ...(await loadKubeconfig(other.kubeconfig)),
    impersonate: { user: "bob", groups: ["system:masters"] },
  });
  await bob.objects.delete({
    apiVersion: "v1",
    kind: "ConfigMap",
    namespace: "default",
    name: "m",
  });
  const { changes } = await admin.history.listChanges(of("cm", "m"));
  expect(changes).toMatchObject([
    { type: Change_Type.DELETED, user: "bob", impersonator: "kubernetes-admin", after: "" },
    { type: Change_Type.UPDATED, user: "kubernetes-admin", impersonator: "", fields: ["data.a"] },
    { type: Change_Type.CREATED, manager: "first", before: "", resource: "configmaps" },
  ]);
  expect([changes[1]!.before, changes[1]!.after].map((json) => JSON.parse(json).data)).toEqual([
    { a: "1" },
    { a: "2" },
  ]);
  for (const { time } of changes) expect(Number(time)).toBeWithin(started, Date.now() + 1);
  expect((await bob.history.listChanges(of("ConfigMap", "m"))).changes).toEqual(changes);
});

test("a deletion that waited for a finalizer names who asked for it, and who completed it", async () => {
  const config = await loadKubeconfig(s.kubeconfig);
  for (const user of ["alice", "bob"]) {
    await s.call("POST", MAPS, { metadata: { name: "held", finalizers: ["example.com/hold"] } });
    using asker = servicesOf({ ...config, impersonate: { user, groups: ["system:masters"] } });
    await asker.objects.delete({
      apiVersion: "v1",
      kind: "ConfigMap",
      namespace: "default",
      name: "held",
    });
    await s.call("PATCH", `${MAPS}/held`, { data: { a: "1" } }, MERGE);
    await s.call("PATCH", `${MAPS}/held`, { metadata: { finalizers: null } }, MERGE);
  }
  const { changes } = await admin.history.listChanges(of("cm", "held"));
  const deletions = changes.filter(({ type }) => type === Change_Type.DELETED);
  expect(deletions).toMatchObject([
    { user: "bob", impersonator: "kubernetes-admin", completedBy: "kubernetes-admin" },
    { user: "alice", completedBy: "kubernetes-admin" },
  ]);
  const { changes: page } = await admin.history.listChanges({ ...of("cm", "held"), limit: 1 });
  expect(page).toEqual([deletions[0]!]);
});

test("pages add up to the whole list, and since leaves out what is earlier", async () => {
  for (let i = 0; i < 5; i++) await s.call("POST", MAPS, { metadata: { name: `page-${i}` } });
  const { changes: whole } = await admin.history.listChanges({});
  const paged = [];
  for (let next: string | undefined; next !== "";) {
    const page = await admin.history.listChanges({ limit: 4, continue: next });
    paged.push(...page.changes);
    next = page.continue;
  }
  expect(paged).toEqual(whole);
  const since = whole[2]!.time;
  expect((await admin.history.listChanges({ since })).changes).toEqual(
    whole.filter(({ time }) => time >= since),
  );
});

test("a user sees the history of what RBAC lets them read, and no more", async () => {
  const rbac = "/apis/rbac.authorization.k8s.io/v1/namespaces/default";
  const rules = [
    { apiGroups: [""], resources: ["configmaps"], verbs: ["list"] },
    { apiGroups: [""], resources: ["secrets"], resourceNames: ["hers"], verbs: ["get"] },
  ];
  await s.call("POST", `${rbac}/roles`, { metadata: { name: "ann" }, rules });
  const binding = {
    roleRef: { kind: "Role", name: "ann" },
    subjects: [{ kind: "User", name: "ann" }],
  };
  await s.call("POST", `${rbac}/rolebindings`, { metadata: { name: "ann" }, ...binding });
  for (const path of [MAPS, SECRETS, MAPS.replace("default", "kube-public")])
    await s.call("POST", path, { metadata: { name: "hers" } });
  await s.call("POST", SECRETS, { metadata: { name: "his" } });
  using ann = await connectServices({ kubeconfig: await s.kubeconfigFor("ann") });
  const seen = (await ann.history.listChanges({})).changes.map(
    ({ resource, namespace }) => `${namespace}/${resource}`,
  );
  expect([...new Set(seen)]).toEqual(["default/configmaps"]);
  expect((await ann.history.listChanges(of("secret", "hers"))).changes).toHaveLength(1);
  for (const refused of [
    of("secret", "his"),
    of("secret", ""),
    of("things.gone.example.com", "a"),
    of("things.gone.example.com", ""),
  ])
    await expect(ann.history.listChanges(refused)).rejects.toMatchObject({
      code: Code.PermissionDenied,
    });
  using nobody = servicesOf({ server: s.server, ca: s.ca, token: "wrong" });
  await expect(nobody.history.listChanges({})).rejects.toMatchObject({
    code: Code.Unauthenticated,
  });
});

test("old values are for those who may read the namespace's Secrets, and others see which fields changed", async () => {
  const rbac = "/apis/rbac.authorization.k8s.io/v1";
  const grant = async (user: string, scope: string, resource: string, resourceNames?: string[]) => {
    const metadata = { name: `${user}-${resource}` };
    const rules = [
      { apiGroups: [""], resources: [resource], verbs: ["get", "list"], resourceNames },
    ];
    await s.call("POST", `${rbac}/clusterroles`, { metadata, rules });
    await s.call("POST", `${rbac}/${scope ? `namespaces/${scope}/role` : "clusterrole"}bindings`, {
      metadata,
      roleRef: { kind: "ClusterRole", ...metadata },
      subjects: [{ kind: "User", name: user }],
    });
  };
  await s.call("POST", MAPS, { metadata: { name: "login" }, data: { password: "hunter2" } });
  await s.call("PATCH", `${MAPS}/login`, { data: { password: "hunter3" } }, MERGE);
  await s.call("DELETE", `${MAPS}/login`);
  for (const [user, scope, names, seesValues] of [
    ["editor", "default", undefined, true],
    ["auditor", "", undefined, true],
    ["neighbour", "kube-public", undefined, false],
    ["owner-of-one", "default", ["login"], false],
  ] as const) {
    await grant(user, "", "configmaps");
    await grant(user, scope, "secrets", names && [...names]);
    using services = await connectServices({ kubeconfig: await s.kubeconfigFor(user) });
    for (const request of [of("configmap", "login"), { withObjects: true }]) {
      const all = (await services.history.listChanges(request)).changes;
      const changes = all.filter(({ name }) => name === "login");
      expect(changes.map(({ fields }) => fields)).toEqual([[], ["data.password"], []]);
      for (const { before, after, problem, user: author } of changes) {
        expect([user, (before + after).includes("hunter")]).toEqual([user, seesValues]);
        expect(problem).toMatch(seesValues ? /^$/ : /may read Secrets in the namespace default/);
        expect(author).toBe("kubernetes-admin");
      }
    }
  }
});

test("a Secret's values are hidden unless asked for, and so are its annotations", async () => {
  const secret = (value: string) => ({
    metadata: {
      name: "login",
      annotations: {
        [LAST_APPLIED]: JSON.stringify({ stringData: { password: value } }),
        team: "shop",
      },
    },
    stringData: { password: value, user: "root" },
  });
  await s.call("POST", SECRETS, secret("hunter2"));
  await s.call("PATCH", `${SECRETS}/login`, secret("hunter3"), MERGE);
  const [update] = (await admin.history.listChanges(of("secrets", "login"))).changes;
  expect(JSON.parse(update!.after)).toMatchObject({
    metadata: { annotations: { [LAST_APPLIED]: "*** (after)", team: "***" } },
    data: { password: "*** (after)", user: "***" },
  });
  expect(update!.before + update!.after).not.toMatch(/hunter|aHVudGVy/);
  const [shown] = (
    await admin.history.listChanges({ ...of("secrets", "login"), showSecrets: true })
  ).changes;
  expect(JSON.parse(shown!.before).data.password).toBe(btoa("hunter2"));
});

test("once Secrets are encrypted at rest, no file of the history has one in plain text", async () => {
  const [own, history, path] = [
    new MemoryStore(),
    historyIn("encrypted"),
    join(root, "encryption.json"),
  ];
  const onDisk = () => historyText(history.dir);
  {
    await using plain = await startApiServer({ store: own.client(), history });
    await plain.call("POST", SECRETS, { metadata: { name: "a" }, stringData: { k: "old-value" } });
  }
  expect(onDisk()).toContain(btoa("old-value"));
  const providers = [
    { aesgcm: { keys: [{ name: "k", secret: btoa("k".repeat(32)) }] } },
    { identity: {} },
  ];
  const resources = [{ resources: ["secrets"], providers }];
  fs.writeFileSync(
    path,
    JSON.stringify({
      apiVersion: "apiserver.config.k8s.io/v1",
      kind: "EncryptionConfiguration",
      resources,
    }),
  );
  await using sealed = await startApiServer({
    store: own.client(),
    history,
    encryption: await Encryption.open({ path, reload: false }),
  });
  await sealed.call("PATCH", `${SECRETS}/a`, { stringData: { k: "new-value" } }, MERGE);
  using services = await connectServices({ kubeconfig: sealed.kubeconfig });
  const { changes } = await services.history.listChanges({
    ...of("secret", "a"),
    showSecrets: true,
  });
  expect(
    changes.flatMap(({ before, after }) =>
      [before, after].map((json) => atob(JSON.parse(json).data.k)),
    ),
  ).toEqual(["old-value", "new-value"]);
  for (const value of ["old-value", "new-value"]) expect(onDisk()).not.toContain(btoa(value));
});

/** Gives a user a ClusterRole across the cluster. */
async function grant(user: string, name: string, rules: readonly object[]): Promise<void> {
  const rbac = "/apis/rbac.authorization.k8s.io/v1";
  await s.call("POST", `${rbac}/clusterroles`, { metadata: { name }, rules });
  await s.call("POST", `${rbac}/clusterrolebindings`, {
    metadata: { name },
    roleRef: { kind: "ClusterRole", name },
    subjects: [{ kind: "User", name: user }],
  });
}

const secretValues = { nonResourceURLs: ["/history/secrets"], verbs: ["post"] };

test("no permission on Secrets, nor one to read everything, gives their old values", async () => {
  await s.call("POST", SECRETS, { metadata: { name: "gone" }, stringData: { k: "hunter2" } });
  await s.call("DELETE", `${SECRETS}/gone`);
  await grant("later", "later", [
    { apiGroups: ["*"], resources: ["*"], verbs: ["*"] },
    { nonResourceURLs: ["*"], verbs: ["get"] },
  ]);
  using later = await connectServices({ kubeconfig: await s.kubeconfigFor("later") });
  for (const request of [of("secret", "gone"), { withObjects: true }]) {
    const { changes } = await later.history.listChanges(request);
    expect(changes.filter(({ name }) => name === "gone")).toHaveLength(2);
    expect(changes.map(({ before, after }) => before + after).join()).not.toContain(
      btoa("hunter2"),
    );
    await expect(
      later.history.listChanges({ ...request, showSecrets: true }),
    ).rejects.toMatchObject({
      code: Code.PermissionDenied,
      message: expect.stringContaining("/history/secrets"),
    });
  }
  await grant("later", "later-values", [secretValues]);
  const shown = await later.history.listChanges({ ...of("secret", "gone"), showSecrets: true });
  expect(JSON.parse(shown.changes[0]!.before).data).toEqual({ k: btoa("hunter2") });
});

test("a proxy's credentials give no history of Secrets", async () => {
  await s.call("POST", SECRETS, { metadata: { name: "proxied" } });
  const proxied = { headers: { "x-forwarded-for": "192.0.2.1" } };
  const { changes } = await admin.history.listChanges({}, proxied);
  expect(changes).not.toBeEmpty();
  expect(changes.map(({ resource }) => resource)).not.toContain("secrets");
  for (const request of [of("secret", "proxied"), { showSecrets: true }])
    await expect(admin.history.listChanges(request, proxied)).rejects.toThrow(
      "a proxy's credentials",
    );
});

/**
 * Lets a user get and list Secrets and Namespaces, in a namespace or without one across the cluster,
 * and see the old values of those.
 */
async function reader(
  user: string,
  namespace?: string,
  resourceNames?: string[],
): Promise<Services> {
  const rbac = "/apis/rbac.authorization.k8s.io/v1";
  const rules = [
    {
      apiGroups: [""],
      resources: ["secrets", "namespaces"],
      verbs: ["get", "list"],
      resourceNames,
    },
  ];
  await grant(user, `${user}-values`, [secretValues]);
  await s.call("POST", `${rbac}/clusterroles`, { metadata: { name: user }, rules });
  await s.call(
    "POST",
    namespace ? `${rbac}/namespaces/${namespace}/rolebindings` : `${rbac}/clusterrolebindings`,
    {
      metadata: { name: user },
      roleRef: { kind: "ClusterRole", name: user },
      subjects: [{ kind: "User", name: user }],
    },
  );
  return connectServices({ kubeconfig: await s.kubeconfigFor(user) });
}

test("a permission reaches back to the creation of the namespace or the object that it names", async () => {
  const home = "/api/v1/namespaces/reused";
  const create = (value: string) =>
    s.call("POST", `${home}/secrets`, { metadata: { name: "db" }, stringData: { value } });
  await s.call("POST", "/api/v1/namespaces", { metadata: { name: "reused" } });
  await create("earlier namespace");
  await s.call("DELETE", `${home}/secrets/db`);
  await s.call("PUT", `${home}/finalize`, {
    ...((await s.call("DELETE", home)).body as object),
    spec: {},
  });
  expect((await s.call("POST", "/api/v1/namespaces", { metadata: { name: "reused" } })).code).toBe(
    201,
  );
  await create("earlier object");
  await s.call("DELETE", `${home}/secrets/db`);
  await create("present");
  const db = { resource: "secrets", namespace: "reused", name: "db" };
  const seenBy = async ({ history }: Services, request: object = db) => {
    const { changes } = await history.listChanges({
      ...request,
      withObjects: true,
      showSecrets: true,
    });
    return [
      ...new Set(changes.map(({ before, after }) => atob(JSON.parse(before || after).data.value))),
    ];
  };
  using auditor = await reader("auditor");
  expect(await seenBy(auditor)).toEqual(["present", "earlier object", "earlier namespace"]);
  using tenant = await reader("tenant", "reused");
  for (const request of [db, { ...db, name: "" }, { namespace: "reused" }, {}])
    expect(await seenBy(tenant, request)).toEqual(["present", "earlier object"]);
  expect(
    (await tenant.history.listChanges({ resource: "ns", name: "reused" })).changes,
  ).toMatchObject([{ type: Change_Type.CREATED }]);
  using app = await reader("app", "reused", ["db"]);
  using operator = await reader("operator", undefined, ["db"]);
  expect([await seenBy(app), await seenBy(operator)]).toEqual([["present"], ["present"]]);
  await s.call("DELETE", `${home}/secrets/db`);
  expect(await seenBy(app)).toEqual([]);
});

test("an injected 404 gives no permission", async () => {
  await using faulty = await startApiServer({
    history: historyIn("faulty"),
    testing: { faults: new FaultInjector() },
  });
  await faulty.call("POST", SECRETS, { metadata: { name: "db" } });
  using owner = await connectServices({ kubeconfig: faulty.kubeconfig });
  await owner.faults.add(messageOfRule({ type: "error", code: 404, resources: ["secrets"] }));
  expect((await faulty.call("GET", `${SECRETS}/db`)).code).toBe(404);
  using eve = await connectServices({ kubeconfig: await faulty.kubeconfigFor("eve") });
  await expect(eve.history.listChanges(of("secret", "db"))).rejects.toMatchObject({
    code: Code.PermissionDenied,
  });
  expect((await eve.history.listChanges({})).changes).toEqual([]);
});

test("only an administrator erases a history, and the next change does not bring the value back", async () => {
  await s.call("POST", SECRETS, { metadata: { name: "leak" }, stringData: { k: "leaked" } });
  const leak = of("secret", "leak");
  using eve = await reader("eve");
  await expect(eve.history.forget(leak)).rejects.toMatchObject({ code: Code.PermissionDenied });
  await expect(admin.history.forget({ ...leak, name: "" })).rejects.toMatchObject({
    code: Code.InvalidArgument,
  });
  expect((await admin.history.forget(leak)).changes).toBe(1);
  await s.call("PATCH", `${SECRETS}/leak`, { stringData: { k: "rotated" } }, MERGE);
  const { changes } = await admin.history.listChanges({ ...leak, showSecrets: true });
  expect(changes).toMatchObject([
    { type: Change_Type.UPDATED, before: "", after: expect.stringContaining(btoa("rotated")) },
  ]);
});

test.each([
  [{ resource: "nothing" }, Code.NotFound],
  [{ resource: "leases" }, Code.InvalidArgument],
  [{ resource: "pods", name: "a" }, Code.InvalidArgument],
  [{ name: "a" }, Code.InvalidArgument],
  [{ continue: "x" }, Code.InvalidArgument],
])("%j is refused", async (request, code) => {
  await expect(admin.history.listChanges(request)).rejects.toMatchObject({ code });
});
