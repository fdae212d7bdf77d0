// Compiles kubun into one executable with everything inside: `dist/kubun`, and
// links under the names that upstream's programs have.
import { rmSync, symlinkSync } from "node:fs";
import { join } from "node:path";
import { ExecutableCache } from "../src/cmd/executable/cache.ts";

const root = join(import.meta.dirname, "..");
const dist = join(root, "dist");
const names = [
  "kube-apiserver",
  "kube-controller-manager",
  "kube-scheduler",
  "kube-proxy",
  "kubelet",
  "etcd",
];

await new ExecutableCache(root).build();
for (const name of names) {
  rmSync(join(dist, name), { force: true });
  symlinkSync("kubun", join(dist, name));
}
console.log(`Built ${join(dist, "kubun")}, with links named ${names.join(", ")}`);
