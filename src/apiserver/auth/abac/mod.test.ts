import { expect, test } from "bun:test";
import { type Attributes, anonymous } from "../../model/request.ts";
import { AbacAuthorizer } from "./mod.ts";

const jane = { name: "jane", groups: ["dev", "system:authenticated"] };
const pods = { group: "", version: "v1", resource: "pods", namespace: "team" };
const requests: Readonly<Record<string, Attributes>> = {
  read: { user: jane, verb: "list", path: "", resource: pods },
  write: { user: jane, verb: "create", path: "", resource: pods },
  jobs: {
    user: jane,
    verb: "get",
    path: "",
    resource: { ...pods, group: "batch", resource: "jobs" },
  },
  nodes: {
    user: jane,
    verb: "get",
    path: "",
    resource: { group: "", version: "v1", resource: "nodes" },
  },
  logs: { user: jane, verb: "get", path: "/logs/a" },
  anonymous: { user: anonymous, verb: "get", path: "/logs/a" },
};

const versioned = (spec: object): object => ({
  apiVersion: "abac.authorization.kubernetes.io/v1beta1",
  kind: "Policy",
  spec,
});
const authorizerOf = (policy: unknown): AbacAuthorizer =>
  new AbacAuthorizer(` # A comment.\n\r\n${JSON.stringify(policy)}\r\n`);
const all = { namespace: "*", resource: "*", apiGroup: "*", nonResourcePath: "*" };

test.each<[object, string]>([
  [versioned(all), ""],
  [versioned({ user: "jane" }), ""],
  [versioned({ ...all, user: "bob" }), ""],
  [versioned({ ...all, user: "jane", group: "ops" }), ""],
  [versioned({ ...all, user: "*" }), "read write jobs nodes logs"],
  [versioned({ ...all, group: "dev", readonly: true }), "read jobs nodes logs"],
  [versioned({ ...all, group: "system:unauthenticated" }), "anonymous"],
  [versioned({ user: "jane", resource: "*" }), "nodes"],
  [versioned({ user: "jane", resource: "*", namespace: "team" }), "read write"],
  [versioned({ user: "jane", nonResourcePath: "/logs" }), ""],
  [versioned({ user: "jane", nonResourcePath: "/logs/*" }), "logs"],
  [{}, "read write jobs nodes logs"],
  [{ user: "bob" }, ""],
  [{ namespace: "team" }, "read write jobs"],
  [{ resource: "pods", readonly: true }, "read"],
])("the ABAC policy %j allows %p", (policy, allowed) => {
  const authorizer = authorizerOf(policy);
  const names = Object.keys(requests).filter(
    (name) => authorizer.authorize(requests[name]!).allowed,
  );
  expect(names.join(" ")).toBe(allowed);
});

test.each<[unknown, string]>([
  [{ user: "jane", readOnly: true }, "readOnly"],
  [{ spec: { user: "jane" } }, "spec"],
  [versioned({ user: "jane", readonly: "true" }), "true or false"],
  [{ ...versioned({}), apiVersion: "v1" }, "must be of kind Policy"],
  [{ kind: "Policy" }, "must be of kind Policy"],
  [null, "must be an object"],
])("the ABAC policy %j is refused with its line", (policy, why) => {
  expect(() => authorizerOf(policy)).toThrow(new RegExp(`^line 3: .*${why}`));
});

test("a user's ABAC rules are those of the namespace", () => {
  const spec = { user: "jane", namespace: "team", resource: "pods", readonly: true };
  const authorizer = authorizerOf(versioned(spec));
  expect(authorizer.rulesFor(jane, "team")).toEqual([
    { verbs: ["get", "list", "watch"], apiGroups: [""], resources: ["pods"] },
  ]);
  expect(authorizer.rulesFor(jane, "other")).toEqual([]);
  expect(authorizer.rulesFor(anonymous, "team")).toEqual([]);
});

const fileOf = (specs: readonly object[]): AbacAuthorizer =>
  new AbacAuthorizer(specs.map((spec) => JSON.stringify(versioned(spec))).join("\n"));

test("a request costs nothing for the policies of others", () => {
  const readsWith = (length: number): number => {
    let reads = 0;
    const user = new Proxy(jane, {
      get(target, key): unknown {
        reads++;
        return Reflect.get(target, key);
      },
    });
    const others = Array.from({ length }, (_, i) => [{ user: `u${i}` }, { group: `g${i}` }]).flat();
    const authorizer = fileOf([...others, { ...all, user: "jane" }]);
    expect(authorizer.authorize({ ...requests.read!, user }).allowed).toBe(true);
    return reads;
  };
  expect(readsWith(100)).toBe(readsWith(1));
});

test("a user's rules are in the order of the file, each once", () => {
  const subjects = [{ group: "dev" }, { user: "jane" }, { group: "dev" }];
  const authorizer = fileOf(subjects.map((subject, i) => ({ ...subject, resource: `r${i}` })));
  const rules = authorizer.rulesFor({ ...jane, groups: ["dev", "dev"] }, "");
  expect(rules.flatMap(({ resources }) => resources)).toEqual(["r0", "r1", "r2"]);
});
