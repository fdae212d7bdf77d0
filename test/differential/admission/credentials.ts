// The credentials that webhooks receive, and the webhooks of token and access reviews.
import { admitting, type Handler, type HookServer, patchResponse } from "./hooks.ts";
import { addWebhooks } from "./objects.ts";
import { BACKEND } from "./programs.ts";
import { dryRun, post, type Scenario } from "./trial.ts";

/** A kubeconfig with a user for each way to name a host. */
export const webhookUsers = ({ port }: HookServer): object => ({
  users: [
    { name: "127.0.0.1", user: { token: "only for port 443" } },
    { name: `127.0.0.1:${port}`, user: { username: "a", password: "b", as: "c" } },
    { name: `*.svc:${port}`, user: { token: "wide" } },
    { name: `*.default.svc:${port}`, user: { tokenFile: "token" } },
    { name: "*", user: { token: "any" } },
  ],
});

export const contextUser: object = {
  users: [{ name: "a", user: { token: "context" } }],
  contexts: [{ name: "a", context: { user: "a" } }],
  "current-context": "a",
};

export const credentials: Scenario = async (t) => {
  const seen: Record<string, unknown> = {};
  const recording =
    (name: string): Handler =>
    (body, request) => {
      seen[name] = ["authorization", "impersonate-user"].map((key) => request.headers.get(key));
      return admitting()(body, request);
    };
  const spec = { type: "ExternalName", externalName: "127.0.0.1" };
  await t.prepare(
    post("/api/v1/namespaces/default/services", { metadata: { name: BACKEND }, spec }),
  );
  const { port } = t.hooks;
  const caBundle = btoa(t.hooks.ca);
  const clientConfigs = {
    address: { url: `https://127.0.0.1:${port}/address`, caBundle },
    other: { url: `https://localhost:${port}/other`, caBundle },
    service: { service: { namespace: "default", name: BACKEND, port, path: "/service" }, caBundle },
  };
  const hooks = Object.entries(clientConfigs).map(([name, clientConfig]) => ({
    name,
    clientConfig,
    handler: recording(name),
  }));
  await addWebhooks(t, "mutating", ...hooks);
  await addWebhooks(t, "validating", { name: "context", handler: recording("context") });
  await t.step("create", dryRun(t.path("configmaps"), { metadata: { name: "a" } }));
  t.note("headers", seen);
};

export const accessReviews: Scenario = async (t) => {
  const resources = [
    "tokenreviews",
    "subjectaccessreviews",
    "localsubjectaccessreviews",
    "selfsubjectreviews",
  ];
  const rules = [{ operations: ["CREATE"], apiGroups: ["*"], apiVersions: ["*"], resources }];
  const rename = patchResponse({ op: "replace", path: "/spec/user", value: "b" });
  const mutate = admitting(({ object }) => (object.spec?.user ? rename : {}));
  const validate = admitting(({ object }) => ({ allowed: object.spec?.token !== "denied" }));
  await addWebhooks(t, "mutating", { name: "mutate", rules, handler: mutate });
  await addWebhooks(t, "validating", { name: "validate", rules, handler: validate });
  const authentication = "/apis/authentication.k8s.io/v1";
  const spec = {
    user: "a",
    resourceAttributes: { namespace: t.name, verb: "get", resource: "pods" },
  };
  await t.step("denied", post(`${authentication}/tokenreviews`, { spec: { token: "denied" } }));
  await t.step("self", post(`${authentication}/selfsubjectreviews`, {}));
  await t.step("access", post("/apis/authorization.k8s.io/v1/subjectaccessreviews", { spec }));
  await t.step(
    "local",
    post(t.path("localsubjectaccessreviews", "authorization.k8s.io/v1"), { spec }),
  );
};
