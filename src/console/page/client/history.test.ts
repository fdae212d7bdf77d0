import { expect, spyOn, test } from "bun:test";
import { controllerDescriptors } from "../../../controllers/table.ts";
import { backend } from "../model/backend.ts";
import {
  type ChangeJson,
  type ChangesQuery,
  isByPerson,
  listChangesWithNamespace,
} from "./history.ts";

const deletionBy = (user?: string, more = {}): ChangeJson => ({
  type: "DELETED",
  time: "0",
  revision: "1",
  resource: "pods",
  user,
  ...more,
});
const inKubeSystem = (name: string): string => `system:serviceaccount:kube-system:${name}`;

test.each([
  "ann",
  "system:admin",
  "system:anonymous",
  "system:serviceaccount:ci:deploy-controller",
  inKubeSystem("admin-user"),
  inKubeSystem("default"),
  undefined,
])("a deletion by %s is shown by default", (user) => {
  expect(isByPerson(deletionBy(user))).toBe(true);
});

test("the control plane's changes are not, unless a person's tool has its credentials", () => {
  const accounts = Object.values(controllerDescriptors).flatMap(({ serviceAccount }) =>
    serviceAccount ? inKubeSystem(serviceAccount) : [],
  );
  const users = [...accounts, "system:node:a", "system:kube-scheduler", "system:apiserver"];
  expect(users.filter((user) => isByPerson(deletionBy(user)))).toEqual([]);
  expect(users.every((user) => isByPerson(deletionBy(user, { manager: "kubectl" })))).toBe(true);
});

test.each([
  ["system:serviceaccount:ci:operator", ["status.phase", "status.conditions"], false],
  ["system:serviceaccount:ci:operator", ["status.phase", "spec.replicas"], true],
  ["ann", ["status.phase"], true],
])("a change by %s of %j is shown by default: %p", (user, fields, isShown) => {
  expect(isByPerson(deletionBy(user, { type: "UPDATED", fields }))).toBe(isShown);
});

/** Ann has changed the Namespace shop at the revisions 2, 9 and 12, and Bob the pods in it. */
async function listed(query: ChangesQuery, limit: number, mayReadNamespace = true) {
  using _ = spyOn(backend, "fetch").mockImplementation(async (_path, { body }) => {
    const asked = JSON.parse(body as string);
    const isOwn = asked.resource === "namespaces";
    if (isOwn && !mayReadNamespace) return new Response("forbidden", { status: 403 });
    if (isOwn && asked.name !== query.namespace) return Response.json({});
    const all = isOwn ? [12, 9, 2] : [11, 10, 8, 5];
    const changes = all
      .slice(0, asked.limit)
      .map((revision) => deletionBy(isOwn ? "ann" : "bob", { revision: String(revision) }));
    return Response.json({ changes, continue: all.length > asked.limit ? "next" : undefined });
  });
  const found = await listChangesWithNamespace(query, limit, new AbortController().signal);
  const revisions = found.changes.map(({ revision }) => Number(revision));
  return [revisions, found.hasMore, found.searchedCount, [...found.users].sort()];
}

test("a namespace's history has the changes of the Namespace itself, newest first", async () => {
  expect(await listed({ namespace: "shop" }, 10)).toEqual([
    [12, 11, 10, 9, 8, 5, 2],
    false,
    7,
    ["ann", "bob"],
  ]);
});

test("a page of a namespace's history has no change from before those that it leaves out", async () => {
  expect(await listed({ namespace: "shop" }, 3)).toEqual([
    [12, 11, 10, 9, 8],
    true,
    6,
    ["ann", "bob"],
  ]);
});

test.each<[string, ChangesQuery, boolean]>([
  ["of all namespaces", {}, true],
  ["of one resource", { namespace: "shop", resource: "pods" }, true],
  ["of a user who may not read the Namespace", { namespace: "shop" }, false],
])("the history %s gets no further changes", async (_, query, mayReadNamespace) => {
  expect(await listed(query, 10, mayReadNamespace)).toEqual([[11, 10, 8, 5], false, 4, ["bob"]]);
});
