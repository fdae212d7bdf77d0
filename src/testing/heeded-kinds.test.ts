// No kind is stored without something that heeds it.
import { expect, test } from "bun:test";
import { join } from "node:path";
import { Glob } from "bun";
import { kinds } from "../api/kinds/mod.ts";
import type { Kind } from "../api/kinds/model/kind.ts";
import * as collections from "../client/resources.ts";

/** Kinds for people and programs of others, as upstream has them: nothing of its own heeds them. */
const forOthers = [
  "/podtemplates",
  "networking.k8s.io/ingressclasses",
  "networking.k8s.io/ingresses",
  "certificates.k8s.io/certificatesigningrequests",
  "storage.k8s.io/volumeattributesclasses",
];
/** Admission finds these by the name of their policy's kind, which the search below does not see. */
const namedIndirectly = ["admissionregistration.k8s.io/validatingadmissionpolicybindings"];
/** Sources that store a kind, and leave it to others to heed it. */
const onlyStored = [
  "controllers/statefulset/controller.ts persistentvolumeclaims",
  "apiserver/services/kubernetes.ts servicecidrs",
  // These keep them while they are in use, and choose their class.
  ...["persistentvolumeclaims", "persistentvolumes", "volumeattributesclasses"].map(
    (k) => `controllers/storageprotection/controller.ts ${k}`,
  ),
  ...["persistentvolumeclaims", "storageclasses"].map((k) => `apiserver/admission/storage.ts ${k}`),
];
/** What serves all kinds alike or says who may use them, tests, and what stands in for others in them. */
const GENERAL =
  /^api\/|^testing\/|\/testing\/|\.test\.ts$|^client\/resources|^apiserver\/(gen|kinds|registry|auth|http|storage|subresources|admission\/node-restriction)\/|^apiserver\/node-source/;

/** Whether any part of the product names the kind's collection, and so does something about it. */
async function heeded(): Promise<(info: Kind) => boolean> {
  const root = join(import.meta.dir, "..");
  const paths = [...new Glob("**/*.ts").scanSync(root)].filter((path) => !GENERAL.test(path));
  const sources = await Promise.all(
    paths.map(async (path) => [path, (await Bun.file(join(root, path)).text()).replace(/^\s*(\/\/|\/?\*).*$/gm, "")] as const),
  );
  return ({ group, plural }) => {
    const constants = Object.entries(collections).filter(([, c]) => "resource" in c && c.group === group && c.resource === plural);
    const named = new RegExp(`\\b(${[plural, ...constants.map(([name]) => name)].join("|")})\\b`);
    return sources.some(([path, text]) => named.test(text) && !onlyStored.includes(`${path} ${plural}`));
  };
}

test("every kind is heeded, but those that upstream leaves to others too", async () => {
  const isHeeded = await heeded();
  const idle = kinds.filter((k) => !k.virtual && !isHeeded(k)).map((k) => `${k.group}/${k.plural}`);
  expect(idle.filter((name) => ![...forOthers, ...namedIndirectly].includes(name))).toEqual([]);
});
