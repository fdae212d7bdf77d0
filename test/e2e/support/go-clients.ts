// client-go and kubectl of each Kubernetes version, built from their Go modules while there still
// is a network.
import { cpSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import {
  type KubernetesVersion,
  kubernetesVersions,
  minorOf,
  releaseOf,
} from "../../../src/api/version.ts";
import { run } from "./cluster.ts";
import { root } from "./tools.ts";

/** Earlier clients do not use streaming lists, which the test expects. */
export const clientVersions = kubernetesVersions.filter((version) => minorOf(version) >= 35);

const TIMEOUT = 1_800_000;

const moduleDirectory = (version: KubernetesVersion): string =>
  join(root, ".cache/tools/go-clients", releaseOf(version));

/** Holds the programs `client-go` and `kubectl`. */
export const clientDirectory = (version: KubernetesVersion): string =>
  join(moduleDirectory(version), "bin");

/** Leaves out a version whose modules need a newer Go. */
export async function buildClients(version: KubernetesVersion): Promise<void> {
  const [cwd, release] = [moduleDirectory(version), releaseOf(version)];
  cpSync(join(root, "test/e2e/testdata/go-clients"), cwd, { recursive: true });
  writeFileSync(
    join(cwd, "go.mod"),
    `module clients\n\nrequire k8s.io/kubectl ${release.replace("v1.", "v0.")}\n`,
  );
  const stamps = Object.entries({ gitVersion: release, gitMajor: 1, gitMinor: minorOf(version) });
  const ldflags = stamps
    .map(([name, value]) => `-X k8s.io/component-base/version.${name}=${value}`)
    .join(" ");
  // Without optimization, client-go compiles in a fraction of the time.
  const build = [
    "build",
    "-mod=mod",
    "-buildvcs=false",
    "-gcflags=all=-N -l",
    `-ldflags=-s -w ${ldflags}`,
    "-o",
    "bin/",
    "./...",
  ];
  const options = { cwd, env: { CGO_ENABLED: "0", GOGC: "400" }, timeout: TIMEOUT };
  const { code, stderr } = await run(["go", ...build], options);
  if (code !== 0 && !stderr.includes("requires go >="))
    throw new Error(`Failed to build the clients of ${release}: ${stderr}`);
}

export async function prepareClients(): Promise<void> {
  if (Bun.which("go")) for (const version of clientVersions) await buildClients(version);
}
