import { expect, test } from "bun:test";
import type * as metaV1 from "../../api/gen/meta/v1.ts";
import { type Decision, decideDeletion, type OwnerState } from "./decision.ts";

const ref = (name: string): metaV1.OwnerReference => ({
  apiVersion: "v1",
  kind: "ConfigMap",
  name,
  uid: name,
});
const owners = (states: OwnerState[]) => states.map((state, i) => [ref(`${i}`), state] as const);

test.each<[OwnerState[], Decision]>([
  [[], { action: "nothing" }],
  [["solid"], { action: "nothing" }],
  [["solid", "solid"], { action: "nothing" }],
  [["dangling", "solid"], { action: "unlink", remainingOwners: [ref("1")] }],
  [["solid", "waiting", "solid"], { action: "unlink", remainingOwners: [ref("0"), ref("2")] }],
])("an object with the owners %j is kept", (states, expected) => {
  expect(decideDeletion(owners(states), ["orphan"], true, true)).toEqual(expected);
});

test.each<[OwnerState[], string[], "Background" | "Foreground" | "Orphan", boolean]>([
  [["dangling"], [], "Background", true],
  [["dangling"], ["example.com/hold"], "Background", false],
  [["dangling"], ["orphan"], "Orphan", true],
  [["dangling"], ["foregroundDeletion"], "Foreground", true],
  [["dangling"], ["foregroundDeletion", "orphan"], "Orphan", true],
  [["waiting"], [], "Background", false],
  [["waiting"], ["orphan"], "Foreground", true],
  [["dangling", "waiting"], [], "Foreground", true],
])(
  "an object with the owners %j and the finalizers %j gets the policy %s (dependents: %p)",
  (states, finalizers, policy, hasDependents) => {
    expect(decideDeletion(owners(states), finalizers, hasDependents, false)).toEqual({
      action: "delete",
      policy,
      unblockOwners: false,
    });
  },
);

test.each<[OwnerState, string[], boolean]>([
  ["waiting", [], true],
  ["dangling", [], false],
  ["dangling", ["orphan"], false],
  ["dangling", ["foregroundDeletion"], false],
])(
  "with a %s owner, the finalizers %j and a waiting dependent, blockOwnerDeletion is cleared: %p",
  (state, finalizers, unblockOwners) => {
    expect(decideDeletion(owners([state]), finalizers, true, true)).toMatchObject({
      unblockOwners,
    });
  },
);
