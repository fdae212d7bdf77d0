// The programs that a test file can declare with `@peers`, and how to get each. The runner does so
// before the file starts, because most tests have no network.
import { unmet } from "../../src/testing/needs.ts";
import { fetchFromCondaForge } from "../../test/e2e/support/conda-forge.ts";
import * as tools from "../../test/e2e/support/tools.ts";
import { installAvailable } from "./apt.ts";
import { firefox, machinePackages, testPackages } from "./debian.ts";

// These modules need iproute2 as they load, and `npm test` does not.

async function fetchReleases(): Promise<void> {
  const { fetchReleasePackages, releaseInHistory, releases } = await import(
    "../../test/e2e/support/release.ts"
  );
  for (const commit of releases)
    if (!unmet(await releaseInHistory(commit))) await fetchReleasePackages(commit);
}

async function buildCompiledClients(): Promise<void> {
  const { prepareCompiledClients } = await import("../../test/e2e/support/compiled-clients.ts");
  await prepareCompiledClients();
}

async function buildJavaOperator(): Promise<void> {
  const { prepareJavaOperator } = await import("../../test/e2e/support/compiled-clients.ts");
  await prepareJavaOperator();
}

async function buildExampleSuites(): Promise<void> {
  const { prepareSuites } = await import("../../test/e2e/support/example-suites.ts");
  await prepareSuites();
}

async function buildGoClients(): Promise<void> {
  const { prepareClients } = await import("../../test/e2e/support/go-clients.ts");
  await prepareClients();
}

export const peers = {
  "compiled-clients": buildCompiledClients,
  cron: tools.cronProgram,
  coredns: () => fetchFromCondaForge("coredns"),
  // scripts/machine has no network, and has installed what it can.
  "debian-packages": () => process.env.KUBUN_MACHINE || installAvailable(testPackages),
  "debian-root": tools.debianRoot,
  deno: tools.deno,
  docker: tools.dockerAndKind,
  engines: () => tools.engineNames.forEach(tools.fetchEngine),
  "example-suites": buildExampleSuites,
  firefox: () => installAvailable([firefox]),
  firewalls: tools.firewallRoot,
  "go-clients": buildGoClients,
  "grpc-web": tools.grpcWeb,
  grpcurl: () => fetchFromCondaForge("grpcurl"),
  helm: tools.helm,
  "java-operator": buildJavaOperator,
  "kubectl-1.35": tools.kubectl135,
  minio: () => fetchFromCondaForge("minio"),
  nodejs: () => fetchFromCondaForge("nodejs"),
  "oauth2-proxy": () => fetchFromCondaForge("oauth2-proxy"),
  openrc: tools.openRcFiles,
  pepr: tools.pepr,
  pyjwt: tools.pyJwt,
  "python-client": tools.pythonClient,
  qemu: () => installAvailable(machinePackages),
  releases: fetchReleases,
  tilt: () => fetchFromCondaForge("tilt"),
  traefik: () => fetchFromCondaForge("traefik"),
  upstream: () => process.env.KUBUN_UPSTREAM || fetchFromCondaForge("upstream"),
  verdaccio: tools.verdaccio,
  vite: tools.viteModules,
  vitest: tools.vitestModules,
  workerd: tools.workerd,
  wrangler: tools.wrangler,
} satisfies Record<string, () => unknown>;

export type Peer = keyof typeof peers;

export const isPeer = (name: string): name is Peer => Object.hasOwn(peers, name);

/** The peers that apt-get installs. It runs once at a time, and other downloads use its programs. */
export const installedPeers: readonly Peer[] = ["debian-packages", "firefox", "qemu"];

// Downloads block their thread, so each has a process of its own.
if (import.meta.main) await peers[process.argv[2] as Peer]();
