// What the registry does for every kind, reviews, and the guards of storage.

import { types } from "../../../../src/apiserver/testing/raw-requests.ts";
import { type Caller, containers, named, outcome, type Scenarios } from "./scenario.ts";

const ADMISSION = "/apis/admissionregistration.k8s.io/v1";
const AUTHORIZATION = "/apis/authorization.k8s.io/v1";
const RBAC = "/apis/rbac.authorization.k8s.io/v1";

/** The events of a watch that has ended or has `count` of them. */
async function watched(api: Caller, path: string, count: number) {
  const lines = (text: string) => text.split("\n").slice(0, -1);
  const { text } = await api.client.send(
    { method: "GET", path },
    (text) => lines(text).length >= count,
  );
  return lines(text).map((line) => JSON.parse(line));
}

const withoutValues = (text: string): string =>
  text.replace(/user &?\{.*?\}|user \\?"[^"]*"/g, "user U");

export const genericScenarios: Scenarios = {
  async "an object that stops matching a watch"(api) {
    const maps = `${api.core}/configmaps`;
    const { metadata } = await api.must(
      "POST",
      maps,
      named("a", { data: { k: "old" } }, { l: "in" }),
    );
    const changed = await api.must("PATCH", `${maps}/a`, {
      metadata: { labels: { l: "out" } },
      data: { k: "new" },
    });
    const query = `watch=1&labelSelector=l%3Din&resourceVersion=${metadata.resourceVersion}`;
    const [{ type, object }] = await watched(api, `${maps}?${query}`, 1);
    return [
      type,
      object.data,
      object.metadata.labels,
      object.metadata.resourceVersion === changed.metadata.resourceVersion,
    ];
  },

  async "unusual watches"(api) {
    const legacy = `/api/v1/watch/namespaces/${api.name}/configmaps/a`;
    return [
      outcome(await api.send("GET", `${legacy}?fieldSelector=metadata.name%3Db&timeoutSeconds=1`)),
      outcome(await api.send("GET", `${api.core}/configmaps?watch=1&timeoutSeconds=-1`)),
      outcome(await api.send("GET", "/api/v1/componentstatuses?watch=1")),
    ];
  },

  async "the formats of a watch"(api) {
    const seen: unknown[] = [];
    for (const path of [
      `${api.core}/configmaps`,
      `/apis/example.com/v1/namespaces/${api.name}/widgets`,
    ])
      for (const type of [types.json, types.yaml, types.protobuf])
        for (const as of ["", "Table", "PartialObjectMetadata"]) {
          const accept = as ? `${type};as=${as};g=meta.k8s.io;v=v1` : type;
          const answer = await api
            .with({ accept })
            .send("GET", `${path}?watch=1&timeoutSeconds=-1`);
          seen.push([path, accept, answer.code]);
        }
    return seen;
  },

  async "the order of subresources in discovery"(api) {
    const { resources } = await api.must("GET", "/apis/example.com/v1");
    return resources.map(({ name }: { name: string }) => name);
  },

  async "streams without an upgrade, for a user who may only get"(api) {
    await api.must("POST", `${api.core}/pods`, named("p", { spec: { containers } }));
    const rule = { apiGroups: [""], resources: ["*"], verbs: ["get"] };
    const reader = await api.restrictedTo("reader", [rule]);
    const codes: number[] = [];
    for (const stream of ["exec", "attach", "portforward"])
      codes.push((await reader.send("GET", `${api.core}/pods/p/${stream}?stdout=1`)).code);
    return codes;
  },

  async "a deletecollection with a limit"(api) {
    const maps = `${api.core}/configmaps`;
    for (const name of ["a", "b", "c"]) await api.must("POST", maps, named(name));
    const first = await api.must("DELETE", `${maps}?limit=2`);
    const rest = await api.send("DELETE", `${maps}?limit=2&continue=${first.metadata.continue}`);
    return [first.items.length, first.metadata.remainingItemCount, rest.body.items?.length];
  },

  async "an update that drops generateName"(api) {
    const maps = `${api.core}/configmaps`;
    const { metadata } = await api.must("POST", maps, { metadata: { generateName: "a-" } });
    return (await api.must("PUT", `${maps}/${metadata.name}`, named(metadata.name))).metadata
      .generateName;
  },

  async "a namespace's deletion and finalization"(api) {
    const seen: unknown[] = [];
    const step = async (method: string, path: string, body?: object): Promise<void> => {
      const {
        code,
        body: { metadata, spec, status },
      } = await api.send(method, api.core + path, body);
      seen.push([
        method,
        path,
        code,
        metadata.finalizers,
        metadata.deletionGracePeriodSeconds,
        spec,
        status.phase,
      ]);
    };
    await step("DELETE", "?dryRun=All");
    await step("DELETE", "?propagationPolicy=Orphan");
    await step("DELETE", "?propagationPolicy=Foreground");
    await step("PATCH", "/status", { status: { phase: "Active" } });
    await step("PUT", "/finalize", { metadata: { name: api.name, finalizers: ["orphan"] } });
    await step("DELETE", "?propagationPolicy=Foreground");
    await step("DELETE", "?propagationPolicy=Background");
    await step("GET", "");
    return seen;
  },

  async "repeated deletions of a pod"(api) {
    const spec = { nodeName: "n", containers };
    await api.must("POST", `${api.core}/pods`, named("p", { spec }));
    const seen: unknown[] = [];
    for (const query of [
      "gracePeriodSeconds=900&orphanDependents=false",
      "propagationPolicy=Orphan",
      "gracePeriodSeconds=800&propagationPolicy=Foreground",
      "gracePeriodSeconds=-5",
      "gracePeriodSeconds=0",
      "propagationPolicy=Background",
      "",
    ]) {
      const { code, body } = await api.send("DELETE", `${api.core}/pods/p?${query}`);
      seen.push([
        code,
        body.metadata.deletionGracePeriodSeconds,
        body.metadata.finalizers,
        body.metadata.generation,
      ]);
    }
    return seen;
  },

  async "the deletion of a system PriorityClass"(api) {
    const path = "/apis/scheduling.k8s.io/v1/priorityclasses/system-node-critical";
    await api.until(path, ({ code }) => code === 200);
    return [
      outcome(await api.send("DELETE", `${path}?dryRun=All`)),
      outcome(await api.send("DELETE", "/apis/scheduling.k8s.io/v1/priorityclasses?dryRun=All")),
    ];
  },

  async "propagation policies in the deletion of a CRD"(api) {
    const path = "/apis/apiextensions.k8s.io/v1/customresourcedefinitions/widgets.example.com";
    const seen: unknown[] = [];
    for (const policy of ["Foreground", "Orphan", "Background"]) {
      const { metadata } = await api.must(
        "DELETE",
        `${path}?dryRun=All&propagationPolicy=${policy}`,
      );
      seen.push(metadata.finalizers);
    }
    return seen;
  },

  async "a policy's parameters that its author may not read"(api) {
    const writes = { apiGroups: ["admissionregistration.k8s.io"], resources: ["*"], verbs: ["*"] };
    const reads = { apiGroups: [""], resources: ["configmaps"], verbs: ["get"] };
    const author = await api.restrictedTo("author", [writes, reads]);
    const resourceRules = [
      { apiGroups: ["none.example.com"], apiVersions: ["*"], operations: ["*"], resources: ["*"] },
    ];
    const policy = (name: string, kind: string) =>
      named(`${api.name}-${name}`, {
        spec: {
          paramKind: { apiVersion: "v1", kind },
          matchConstraints: { resourceRules },
          validations: [{ expression: "true" }],
        },
      });
    const binding = (name: string, policyName: string, ref: object) =>
      named(`${api.name}-${name}`, {
        spec: {
          policyName: `${api.name}-${policyName}`,
          validationActions: ["Deny"],
          paramRef: { parameterNotFoundAction: "Deny", ...ref },
        },
      });
    const policies = `${ADMISSION}/validatingadmissionpolicies`;
    const bindings = `${ADMISSION}/validatingadmissionpolicybindings`;
    await api.must("POST", policies, policy("admin", "Secret"));
    await api.must("POST", bindings, binding("admin", "admin", { name: "a" }));
    const answers = [
      await author.send("POST", policies, policy("maps", "ConfigMap")),
      await author.send("POST", policies, policy("secrets", "Secret")),
      await author.send("POST", policies, policy("unknown", "Unknown")),
      await author.send("PATCH", `${policies}/${api.name}-maps`, {
        spec: { paramKind: { kind: "Secret" } },
      }),
      await author.send("PATCH", `${policies}/${api.name}-admin`, {
        spec: { failurePolicy: "Ignore" },
      }),
      await author.send(
        "POST",
        bindings,
        binding("a", "maps", { name: "a", namespace: "default" }),
      ),
      await author.send("POST", bindings, binding("b", "maps", { selector: {} })),
      await author.send("POST", bindings, binding("c", "admin", { name: "a" })),
      await author.send("POST", bindings, binding("d", "absent", { name: "a" })),
      await author.send("PATCH", `${bindings}/${api.name}-admin`, {
        spec: { paramRef: { name: "b" } },
      }),
    ];
    return answers.map((answer) => withoutValues(outcome(answer)));
  },

  async "RBAC escalation"(api) {
    const roles = `${RBAC}/namespaces/${api.name}/roles`;
    const bindings = `${RBAC}/namespaces/${api.name}/rolebindings`;
    const group = { apiGroups: ["rbac.authorization.k8s.io"] };
    const author = await api.restrictedTo("author", [
      { ...group, resources: ["*"], verbs: ["create", "update", "patch"] },
      { ...group, resources: ["roles"], verbs: ["escalate", "bind"], resourceNames: ["free"] },
    ]);
    const rules = [{ apiGroups: [""], resources: ["secrets", "pods"], verbs: ["get", "list"] }];
    await api.must("POST", roles, named("held", { rules }));
    const bindingOf = (name: string) => named(name, { roleRef: { kind: "Role", name } });
    const aggregationRule = { clusterRoleSelectors: [{ matchLabels: { a: "b" } }] };
    const answers = [
      await author.send("POST", roles, named("free", { rules })),
      await author.send("PUT", `${roles}/free`, named("free", { rules })),
      await author.send("PATCH", `${roles}/held`, { metadata: { finalizers: ["example.com/a"] } }),
      await author.send("PATCH", `${roles}/held`, { metadata: { labels: { a: "b" } } }),
      await author.send("POST", bindings, bindingOf("free")),
      await author.send("POST", bindings, bindingOf("held")),
      await author.send("POST", `${RBAC}/clusterroles`, named(api.name, { aggregationRule })),
    ];
    return answers.map(outcome);
  },

  async reviews(api) {
    const spec = { user: "u", resourceAttributes: { namespace: api.name, verb: "get" } };
    const local = `${AUTHORIZATION}/namespaces/${api.name}/localsubjectaccessreviews`;
    const token = (spec: object) =>
      api.must("POST", "/apis/authentication.k8s.io/v1/tokenreviews", { spec });
    return [
      outcome(await api.send("POST", local, { metadata: { namespace: "other" }, spec })),
      outcome(
        await api.send("POST", `${AUTHORIZATION}/subjectaccessreviews`, {
          metadata: { namespace: "other" },
          spec,
        }),
      ),
      (await token({ token: "a b" })).status,
      (await token({ token: "a", audiences: ["b"] })).status,
    ];
  },

  async "componentstatuses with selectors"(api) {
    const names = async (query: string): Promise<unknown> => {
      const answer = await api.send("GET", `/api/v1/componentstatuses?${query}`);
      return (
        answer.body.items?.map(({ metadata }: { metadata: object }) => metadata) ?? outcome(answer)
      );
    };
    return [
      await names("fieldSelector=metadata.name%3Detcd-0"),
      await names("labelSelector=a"),
      await names("fieldSelector=a%3Db"),
      (await api.send("GET", "/api/v1/componentstatuses/absent")).code,
    ];
  },
};
