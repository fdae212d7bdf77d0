// The work that each change to the graph of owners and dependents causes.
import { beforeEach, describe, expect, test } from "bun:test";
import type * as metaV1 from "../../api/gen/meta/v1.ts";
import { type Collection, configMaps, nodes } from "../../client/resources.ts";
import { blockingDependents, type Effects, Graph, type GraphNode, noEffects } from "./graph.ts";
import { type Identity, ownerIdentity } from "./identity.ts";

let graph: Graph;
beforeEach(() => {
  graph = new Graph();
});

const uidsOf = (all: Iterable<GraphNode>): string[] => [...all].map((n) => n.identity.uid).sort();

/** Lists the effects of a change, such as "check a" for an attempt to delete the UID a. */
function effectsOf(change: (effects: Effects) => void): string[] {
  const effects = noEffects();
  change(effects);
  return [
    ...uidsOf(effects.attemptToDelete).map((uid) => `check ${uid}`),
    ...uidsOf(effects.attemptToOrphan).map((uid) => `orphan ${uid}`),
    ...effects.invalidNamespace.map((e) => `warn ${e.dependent.identity.uid} of ${e.ref.uid}`),
  ];
}

/** An object whose name and UID are the same. */
const object = (uid: string, metadata: metaV1.ObjectMeta, of: Collection) => ({
  metadata: { name: uid, uid, namespace: of.namespaced ? "default" : undefined, ...metadata },
});
const upsert = (uid: string, metadata: metaV1.ObjectMeta = {}, of: Collection = configMaps) =>
  effectsOf((effects) => graph.upsert(of, object(uid, metadata, of), effects));
const remove = (uid: string) =>
  effectsOf((effects) => graph.remove(configMaps, object(uid, {}, configMaps), effects));
const markAbsent = (identity: Identity) =>
  effectsOf((effects) => graph.markAbsent(identity, effects));

const ref = (uid: string, changes: Partial<metaV1.OwnerReference> = {}): metaV1.OwnerReference => ({
  apiVersion: "v1",
  kind: "ConfigMap",
  name: uid,
  uid,
  ...changes,
});
const blocking = (uid: string) => ref(uid, { blockOwnerDeletion: true });
const ownedBy = (...ownerReferences: metaV1.OwnerReference[]) => ({ ownerReferences });
const terminating = (...finalizers: string[]) => ({
  deletionTimestamp: "2026-01-01T00:00:00Z",
  finalizers,
});
const dependentsOf = (uid: string): string[] => uidsOf(graph.get(uid)!.dependents);
/** The identity that `ref("owner", changes)` has in the default namespace. */
const owner = (changes: Partial<Identity> = {}): Identity => ({
  ...ownerIdentity(ref("owner"), "default"),
  ...changes,
});

describe("a new reference", () => {
  test.each([
    ["in the same namespace", configMaps],
    ["that is cluster-scoped", nodes],
  ])("to a known owner %s needs no check", (_, of) => {
    expect(upsert("owner", {}, of)).toEqual([]);
    expect(upsert("child", ownedBy(ref("owner", { kind: of.kind })))).toEqual([]);
    expect(dependentsOf("owner")).toEqual(["child"]);
  });

  test("to an unknown owner adds a virtual node, which is checked once", () => {
    expect(upsert("a", ownedBy(ref("owner")))).toEqual(["check owner"]);
    expect(upsert("b", ownedBy(ref("owner")))).toEqual([]);
    expect(graph.get("owner")).toMatchObject({ identity: owner(), virtual: true });
    expect(dependentsOf("owner")).toEqual(["a", "b"]);
  });

  test("to a virtual owner without a namespace is checked, as that owner may never be", () => {
    upsert("node", ownedBy(ref("owner")), nodes);
    expect(upsert("child", ownedBy(ref("owner")))).toEqual(["check child"]);
  });

  test("to a virtual owner in another namespace causes no warning, as either may be right", () => {
    upsert("a", ownedBy(ref("owner")));
    expect(upsert("b", { ...ownedBy(ref("owner")), namespace: "other" })).toEqual(["check b"]);
  });

  test("to an owner in a foreground deletion is checked", () => {
    upsert("owner", terminating("foregroundDeletion"));
    expect(upsert("child", ownedBy(ref("owner")))).toEqual(["check child"]);
  });
});

describe.each(["before", "after"])("with the owner observed %s its dependent", (order) => {
  test.each<[string, Collection, metaV1.ObjectMeta, string[]]>([
    [
      "a right reference is not checked",
      configMaps,
      ownedBy(ref("node", { kind: "Node" }), ref("owner")),
      [],
    ],
    [
      "a wrong name is checked",
      configMaps,
      ownedBy(ref("owner", { name: "typo" })),
      ["check child"],
    ],
    ["a wrong kind is checked", nodes, ownedBy(ref("owner")), ["check child"]],
    [
      "a wrong namespace is checked and reported",
      configMaps,
      { ...ownedBy(ref("node", { kind: "Node" }), ref("owner")), namespace: "other" },
      ["check child", "warn child of owner"],
    ],
  ])("%s", (_, of, child, expected) => {
    upsert("node", {}, nodes);
    const steps = [() => upsert("owner", {}, of), () => upsert("child", child)];
    if (order === "after") steps.reverse();
    steps[0]!();
    expect(steps[1]!()).toEqual(expected);
    expect(graph.get("owner")).toMatchObject({ identity: { kind: of.kind }, virtual: false });
    expect(dependentsOf("owner")).toEqual(["child"]);
    // Later updates repeat nothing.
    expect(upsert("owner", {}, of)).toEqual([]);
    expect(upsert("child", structuredClone(child))).toEqual([]);
  });
});

describe("an update of the references", () => {
  test("moves the dependent between its owners", () => {
    for (const uid of ["a", "b", "c"]) upsert(uid);
    upsert("child", ownedBy(ref("a"), ref("b")));
    expect(upsert("child", ownedBy(ref("b"), ref("c")))).toEqual([]);
    expect(["a", "b", "c"].map(dependentsOf)).toEqual([[], ["child"], ["child"]]);
    upsert("child");
    expect(["a", "b", "c"].map(dependentsOf)).toEqual([[], [], []]);
  });

  test("does not check a reference that stays", () => {
    upsert("a");
    upsert("child", ownedBy(ref("gone"), ref("a")));
    markAbsent(ownerIdentity(ref("gone"), "default"));
    expect(upsert("child", ownedBy(ref("gone"), ref("a")))).toEqual([]);
  });

  test("checks a reference with a new name", () => {
    upsert("owner");
    upsert("child", ownedBy(ref("owner")));
    expect(upsert("child", ownedBy(ref("owner", { name: "typo" })))).toEqual(["check child"]);
  });

  test.each([
    ["is removed", [blocking("owner")], [], ["check owner"]],
    ["stops blocking", [blocking("owner")], [ref("owner")], ["check owner"]],
    ["still blocks", [blocking("owner")], [blocking("owner")], []],
    ["never blocked", [ref("owner")], [], []],
  ])("checks a waiting owner only if it lost a blocker: one that %s", (_, from, to, expected) => {
    upsert("owner", terminating("foregroundDeletion"));
    upsert("child", ownedBy(...from));
    expect(upsert("child", ownedBy(...to))).toEqual(expected);
  });
});

describe("an owner's deletionTimestamp", () => {
  beforeEach(() => {
    upsert("owner");
    upsert("child", ownedBy(ref("owner")));
  });

  test.each([
    [["example.com/hold"], []],
    [["orphan"], ["orphan owner"]],
    [["foregroundDeletion"], ["check child", "check owner"]],
    [["foregroundDeletion", "orphan"], ["orphan owner"]],
  ])("with the finalizers %j causes %j, whenever they appear", (finalizers, expected) => {
    expect(upsert("owner", { finalizers })).toEqual([]);
    expect(upsert("owner", terminating(...finalizers))).toEqual(expected);
    expect(upsert("owner", terminating(...finalizers))).toEqual([]);
    expect(upsert("owner", terminating())).toEqual([]);
    expect(upsert("owner", terminating(...finalizers))).toEqual(expected);
    expect(graph.get("owner")?.beingDeleted).toBe(true);
  });

  test("orphans the dependents if a second delete request ends a foreground deletion", () => {
    upsert("owner", terminating("foregroundDeletion"));
    expect(upsert("owner", terminating("orphan"))).toEqual(["orphan owner"]);
    expect(upsert("owner", terminating("orphan"))).toEqual([]);
    expect(upsert("owner", terminating("foregroundDeletion"))).toEqual([
      "check child",
      "check owner",
    ]);
  });

  test("is forgotten after a restore of etcd has undone it", () => {
    upsert("owner", terminating("foregroundDeletion"));
    upsert("owner");
    expect(graph.get("owner")).toMatchObject({ beingDeleted: false, deletingDependents: false });
  });
});

describe("a removal", () => {
  test("checks the dependents, and the owners that wait", () => {
    upsert("waiting", terminating("foregroundDeletion"));
    upsert("living");
    upsert("owner", ownedBy(blocking("waiting"), blocking("living")));
    upsert("child", ownedBy(ref("owner")));
    expect(remove("owner")).toEqual(["check child", "check waiting"]);
    expect(graph.get("owner")).toBeUndefined();
    expect(["waiting", "living"].map(dependentsOf)).toEqual([[], []]);
    expect(graph.absentOwners.has(owner())).toBe(true);
  });

  test("of an object without dependents takes no room in the cache of absent owners", () => {
    upsert("owner");
    expect(remove("owner")).toEqual([]);
    expect(graph.absentOwners.has(owner())).toBe(false);
  });

  test("of an unknown object does nothing", () => {
    expect([remove("owner"), markAbsent(owner())]).toEqual([[], []]);
  });
});

describe("an identity that turns out to be absent", () => {
  const named = (name: string) => ref("owner", { name });

  test.each(["virtual", "observed"])("removes its %s node", (state) => {
    if (state === "observed") upsert("owner");
    upsert("child", ownedBy(ref("owner")));
    expect(markAbsent(owner())).toEqual(["check child"]);
    expect(graph.get("owner")).toBeUndefined();
    expect(graph.absentOwners.has(owner())).toBe(true);
  });

  test("takes no room in the cache of absent owners once its dependents are gone", () => {
    upsert("child", ownedBy(ref("owner")));
    remove("child");
    expect(markAbsent(owner())).toEqual([]);
    expect([graph.get("owner"), graph.absentOwners.has(owner())]).toEqual([undefined, false]);
  });

  test("removes an observed node, whatever other names its dependents have for it", () => {
    upsert("owner");
    upsert("child", ownedBy(named("typo")));
    expect(markAbsent(owner())).toEqual(["check child"]);
    expect(graph.get("owner")).toBeUndefined();
  });

  test("leaves a node that has been observed under another name since", () => {
    upsert("wrong", ownedBy(named("typo")));
    upsert("owner");
    expect(markAbsent(owner({ name: "typo" }))).toEqual(["check wrong"]);
    upsert("right", ownedBy(ref("owner")));
    expect(markAbsent(owner({ name: "typo" }))).toEqual(["check wrong"]);
    expect(graph.get("owner")?.identity).toEqual(owner());
    expect(graph.absentOwners.has(owner({ name: "typo" }))).toBe(true);
  });

  test("leaves a virtual node that is checked under another name", () => {
    for (const name of ["a", "b", "c"]) upsert(name, ownedBy(named(name)));
    expect(markAbsent(owner({ name: "b" }))).toEqual(["check b"]);
    expect(graph.get("owner")?.identity.name).toBe("a");
  });

  test("passes a virtual node on to each other name for its UID, and then removes it", () => {
    upsert("unrelated");
    for (const name of ["b", "a", "c"]) upsert(name, ownedBy(ref("unrelated"), named(name)));
    expect(markAbsent(owner({ name: "b" }))).toEqual(["check b", "check owner"]);
    expect(graph.get("owner")?.identity).toEqual(owner({ name: "c" }));
    expect(markAbsent(owner({ name: "c" }))).toEqual(["check c", "check owner"]);
    expect(graph.get("owner")?.identity).toEqual(owner({ name: "a" }));
    expect(markAbsent(owner({ name: "a" }))).toEqual(["check a", "check b", "check c"]);
    expect(graph.get("owner")).toBeUndefined();
  });

  test("passes a virtual node on to another namespace", () => {
    upsert("a", ownedBy(ref("owner")));
    upsert("b", { ...ownedBy(ref("owner")), namespace: "other" });
    expect(markAbsent(owner())).toEqual(["check a", "check owner"]);
    expect(graph.get("owner")?.identity).toEqual(owner({ namespace: "other" }));
  });

  test.each<[string, Partial<metaV1.OwnerReference>, string | undefined]>([
    ["the same kind is cluster-scoped too", { name: "typo" }, undefined],
    ["another kind may be namespaced", { kind: "ConfigMap" }, "default"],
    ["another group may be namespaced", { apiVersion: "example.com/v1" }, "default"],
  ])("and is cluster-scoped shows that %s", (_, changes, namespace) => {
    upsert("a", ownedBy(ref("owner", { kind: "Node" })), nodes);
    upsert("b", ownedBy(ref("owner", { kind: "Node", ...changes })));
    markAbsent(owner({ kind: "Node", namespace: undefined }));
    expect(graph.get("owner")?.identity).toEqual(owner({ kind: "Node", ...changes, namespace }));
  });
});

test("only blockOwnerDeletion on the reference to an owner blocks that owner", () => {
  upsert("blocker", ownedBy(ref("other"), blocking("owner")));
  upsert("bystander", ownedBy(blocking("other"), ref("owner")));
  expect(uidsOf(blockingDependents(graph.get("owner")!))).toEqual(["blocker"]);
});
