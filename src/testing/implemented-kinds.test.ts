// Every stored kind must have a component that acts on it.
import { expect, test } from "bun:test";
import { join } from "node:path";
import { Glob } from "bun";
import type { Kind } from "../api/kinds/model/kind.ts";
import * as collections from "../client/resources.ts";
import { kinds } from "./default-version.ts";

/** Kinds that upstream also only stores, for users and third-party controllers. */
const forOthers = [
  "/podtemplates",
  "networking.k8s.io/ingressclasses",
  "networking.k8s.io/ingresses",
  "certificates.k8s.io/certificatesigningrequests",
  "storage.k8s.io/volumeattributesclasses",
];
/**
 * Admission finds these by the name of their policy's kind, which the search below does not see.
 */
const namedIndirectly = ["admissionregistration.k8s.io/validatingadmissionpolicybindings"];
/** Files that write a kind without implementing it. */
const onlyStored = [
  "controllers/statefulset/controller.ts persistentvolumeclaims",
  "apiserver/services/kubernetes.ts servicecidrs",
  // These only protect objects that are in use, or set their default class.
  ...["persistentvolumeclaims", "persistentvolumes", "volumeattributesclasses"].map(
    (k) => `controllers/storageprotection/controller.ts ${k}`,
  ),
  ...["persistentvolumeclaims", "storageclasses"].map((k) => `apiserver/admission/storage.ts ${k}`),
];
/** Files that do not count: generic API machinery, authorization, tests and test helpers. */
const GENERAL =
  /^api\/|^testing\/|\/testing\/|\.test\.ts$|^client\/resources|^apiserver\/(gen|kinds|registry|auth|http|storage|subresources|admission\/node-restriction)\/|^apiserver\/node-source/;

/** Returns a predicate for whether any source file refers to a kind's collection. */
async function scanSources(): Promise<(info: Kind) => boolean> {
  const root = join(import.meta.dir, "..");
  const paths = [...new Glob("**/*.ts").scanSync(root)].filter((path) => !GENERAL.test(path));
  const sources = await Promise.all(
    paths.map(
      async (path) =>
        [
          path,
          (await Bun.file(join(root, path)).text()).replace(/^\s*(\/\/|\/?\*).*$/gm, ""),
        ] as const,
    ),
  );
  return ({ group, plural }) => {
    const constants = Object.entries(collections).filter(
      ([, c]) => "resource" in c && c.group === group && c.resource === plural,
    );
    const named = new RegExp(`\\b(${[plural, ...constants.map(([name]) => name)].join("|")})\\b`);
    return sources.some(
      ([path, text]) => named.test(text) && !onlyStored.includes(`${path} ${plural}`),
    );
  };
}

test("every kind is implemented, except those that upstream also leaves to others", async () => {
  const isImplemented = await scanSources();
  const unimplemented = kinds
    .filter((k) => !k.virtual && !isImplemented(k))
    .map((k) => `${k.group}/${k.plural}`);
  expect(
    unimplemented.filter((name) => ![...forOthers, ...namedIndirectly].includes(name)),
  ).toEqual([]);
});
