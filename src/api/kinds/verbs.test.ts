// Compares each kind's verbs with a client that is generated from upstream's API.
import { expect, test } from "bun:test";
import * as client from "@kubernetes/client-node";
import { kinds } from "../../testing/default-version.ts";
import { nameOfKind } from "../object.ts";
import type { Kind } from "./model/kind.ts";

const stored = kinds.filter((k) => !k.virtual);
const camel = (text: string) => text.charAt(0).toUpperCase() + text.slice(1);

/** Methods of the client's class for a group and version, such as CoreV1Api. */
function methodsOf({ group, version }: Kind): ReadonlySet<string> {
  const words = (group || "core").replace(/\.k8s\.io$/, "").split(".");
  const found = (client as unknown as Record<string, { prototype: object } | undefined>)[
    `${words.map(camel).join("")}${camel(version)}Api`
  ];
  return new Set(found ? Object.getOwnPropertyNames(found.prototype) : []);
}

test("a collection can be deleted where upstream's can", () => {
  const theirs = stored.filter((k) =>
    methodsOf(k).has(`deleteCollection${k.namespaced ? "Namespaced" : ""}${k.kind}`),
  );
  expect(stored.filter((k) => k.verbs.includes("deletecollection")).map(nameOfKind)).toEqual(
    theirs.map(nameOfKind),
  );
  expect(theirs.length).toBe(stored.length - 1);
});
