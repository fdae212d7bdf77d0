// No field of Calico's resources is passed over: a source of the folders that heed the
// kind uses it, or this file says why none does, or the schema marks it as ignored
// or unsupported.
import { expect, test } from "bun:test";
import { readFileSync } from "node:fs";
import { join } from "node:path";
import { allDefinitions } from "./resources/all.ts";
import { isInert } from "./resources/schema.ts";

/** The folders whose business each kind is. */
const heededBy: Record<string, readonly string[]> = {
  NetworkPolicy: ["felix"],
  GlobalNetworkPolicy: ["felix"],
  StagedNetworkPolicy: ["felix"],
  StagedGlobalNetworkPolicy: ["felix"],
  StagedKubernetesNetworkPolicy: ["felix"],
  ClusterNetworkPolicy: ["felix"],
  NetworkSet: ["felix"],
  GlobalNetworkSet: ["felix"],
  HostEndpoint: ["felix"],
  Tier: ["felix"],
  FelixConfiguration: ["felix", "overlay"],
  BGPConfiguration: ["bgp"],
  BGPPeer: ["bgp"],
  BGPFilter: ["bgp"],
  BFDConfiguration: ["bgp"],
  IPPool: ["ipam", "bgp/config", "overlay"],
  IPReservation: ["ipam"],
  IPAMConfiguration: ["ipam"],
  IPAMBlock: ["ipam"],
  BlockAffinity: ["ipam", "bgp/config"],
  IPAMHandle: ["ipam"],
  KubeControllersConfiguration: ["resources/kube-controllers.ts", "kube-controllers"],
  CalicoNodeStatus: ["node", "bgp/control"],
  ClusterInformation: ["install.ts"],
};

/** By how their paths end: why no source there has to use them. */
const elsewhere: Record<string, string> = {
  "metadata.annotations": "of a rule, for people",
  matchLabels: "read with the whole selector, by api/rules",
  matchExpressions: "read with the whole selector, by api/rules",
  stagedAction: "staged policies are stored and never enforced",
  calicoVersion: "written by upstream's calico-node, for people",
  variant: "written by upstream's calico-node, for people",
  lastReconfigurationTime: "written by upstream's calico-node, for people",
  alternateOwnerAttrs: "of virtual machines that move, written by upstream's IPAM and left as it is",
};

/** Sources of a folder, without what only says which fields there are. */
function sources(folder: string): string {
  const files = folder.endsWith(".ts") ? [folder] : [...new Bun.Glob(`${folder}/**/*.ts`).scanSync(import.meta.dirname)];
  return files
    .filter((file) => !file.endsWith(".test.ts") && !file.includes("testing"))
    .map((file) => readFileSync(join(import.meta.dirname, file), "utf8"))
    .map((text) => text.replace(/^(export )?(interface|type) .*?(^}.*$|;$)/gms, "").replace(/^\s*(\/\/|\/?\*).*$/gm, ""))
    .join("\n");
}

interface Schema {
  properties?: Record<string, Schema>;
  items?: Schema;
}

test("each field of Calico's resources is heeded", () => {
  const forgotten: string[] = [];
  const used = new Set<string>();
  for (const { spec } of allDefinitions) {
    const { kind } = spec.names;
    const words = new Set(heededBy[kind]!.flatMap((folder) => sources(folder).match(/\w+/g) ?? []));
    const look = ({ properties = {}, items }: Schema, path: string) => {
      if (items) look(items, path);
      for (const [field, schema] of Object.entries(properties)) {
        const name = `${path}.${field}`;
        if (isInert(schema)) continue;
        const other = Object.keys(elsewhere).find((end) => name.endsWith(`.${end}`));
        if (other) {
          used.add(other);
          continue;
        }
        if (!words.has(field)) forgotten.push(name);
        look(schema, name);
      }
    };
    const { properties } = spec.versions[0]!.schema.openAPIV3Schema as Schema;
    for (const part of ["spec", "status"]) look(properties![part] ?? {}, `${kind}.${part}`);
  }
  expect(forgotten).toEqual([]);
  expect(Object.keys(elsewhere).filter((name) => !used.has(name))).toEqual([]);
});
