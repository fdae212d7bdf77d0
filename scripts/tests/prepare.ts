// Installs and downloads what the root tiers use, before jobs start that have no network.
import { existsSync, rmSync } from "node:fs";
import { dirname, join } from "node:path";
import { installPackages } from "../../src/cluster/doctor/packages.ts";
import { unmet } from "../../src/testing/needs.ts";
import { ok } from "../../test/e2e/support/cluster.ts";
import { prepareCompiledClients } from "../../test/e2e/support/compiled-clients.ts";
import { prepareSuites } from "../../test/e2e/support/example-suites.ts";
import { prepareClients } from "../../test/e2e/support/go-clients.ts";
import {
  fetchReleasePackages,
  releaseInHistory,
  releases,
} from "../../test/e2e/support/release.ts";
import {
  engineNames,
  fetchEngine,
  firewallRoot,
  grpcWeb,
  helm,
  kubectl135,
  nodeJsDirectory,
  onDeno,
  openRcFiles,
  pythonClient,
  root,
  workerd,
  wrangler,
} from "../../test/e2e/support/tools.ts";
import { downloadDirectory, upstream } from "../../test/e2e/support/upstream.ts";
import { firefox, machinePackages, testPackages } from "../debian.ts";
import type { Job } from "./plan.ts";

async function installFromCondaForge(condaPackage: string, dir: string): Promise<void> {
  const failure = `Failed to download ${condaPackage} from conda-forge`;
  if (!Bun.which("micromamba")) throw new Error(`${failure}: install micromamba`);
  console.log(`Downloading ${condaPackage} from conda-forge ...`);
  await ok(["micromamba", "create", "-y", "-p", dir, "-c", "conda-forge", condaPackage], {
    timeout: 900_000,
  }).catch((error: Error) => {
    rmSync(dir, { recursive: true, force: true });
    throw new Error(`${failure}: ${error.message}`);
  });
}

export interface PrepareOptions {
  isExhaustive: boolean;
  /** Whether a peer that cannot be had is an error. Otherwise its tests are skipped. */
  isStrict: boolean;
}

export async function prepare(
  jobs: readonly Job[],
  { isExhaustive, isStrict }: PrepareOptions,
): Promise<void> {
  const fetchPeer = (condaPackage: string, dir: string): Promise<void> =>
    installFromCondaForge(condaPackage, dir).catch((error: Error) => {
      if (isStrict || isExhaustive) throw error;
      console.log(`${error.message}\nSkipping the tests that need it`);
    });
  const fetchUpstream = async (): Promise<void> => {
    if (!process.env.KUBUN_UPSTREAM && !existsSync(upstream("kubelet")))
      await fetchPeer("kubernetes-server=1.34", downloadDirectory);
  };
  const fetchProgram = async (program: string, condaPackage: string): Promise<void> => {
    if (Bun.which(program)) return;
    const dir = join(root, ".cache/tools", program);
    if (!existsSync(join(dir, "bin", program))) await fetchPeer(condaPackage, dir);
    process.env.PATH = `${process.env.PATH}:${join(dir, "bin")}`;
  };

  // scripts/machine has no network, and has installed what it can.
  if (!process.env.KUBUN_MACHINE) installPackages(testPackages);
  if (isExhaustive && jobs.some(({ files }) => files[0]!.startsWith("src/playground/")))
    installPackages([firefox]);
  if (jobs.some(({ tier }) => tier === "machine")) installPackages(machinePackages);
  if (!Bun.which("kubectl")) process.env.PATH = `${process.env.PATH}:${dirname(kubectl135())}`;
  const differential = jobs.flatMap(({ files }) =>
    files.filter((file) => file.startsWith("test/differential/")),
  );
  const isProxyTest = (file: string) => file.startsWith("test/differential/proxy/");
  if (!differential.every(isProxyTest)) await fetchUpstream();
  if (differential.some(isProxyTest)) await fetchProgram("traefik", "traefik");
  if (isExhaustive && jobs.some(({ files }) => files[0]!.startsWith("test/differential/images/")))
    engineNames.forEach(fetchEngine);
  if (process.env.KUBUN_WEB || jobs.some(({ env }) => env.KUBUN_WEB)) onDeno();
  const e2e = jobs.flatMap(({ tier, files }) => (tier === "e2e" ? files : []));
  if (e2e.length === 0) return;
  helm();
  onDeno();
  if (e2e.includes("test/e2e/clients.test.ts")) pythonClient();
  if (e2e.some((file) => /\/(services|first-run)\.test/.test(file))) openRcFiles();
  if (e2e.some((file) => /\/(edge|web)\.test/.test(file))) workerd();
  if (e2e.includes("test/e2e/web.test.ts")) wrangler();
  if (e2e.includes("test/e2e/grpc-clients.test.ts")) {
    grpcWeb();
    await fetchProgram("grpcurl", "grpcurl");
  }
  for (const commit of Object.values(releases))
    if (!unmet(await releaseInHistory(commit))) await fetchReleasePackages(commit);
  if (isExhaustive && e2e.includes("test/e2e/upstream.test.ts")) await fetchUpstream();
  const needsNodeJs =
    e2e.includes("test/e2e/web.test.ts") ||
    (isExhaustive && e2e.includes("test/e2e/node-image.test.ts"));
  if (needsNodeJs && !existsSync(nodeJsDirectory)) await fetchPeer("nodejs", nodeJsDirectory);
  if (isExhaustive && e2e.includes("test/e2e/firewalls.test.ts")) firewallRoot();
  if (isExhaustive && e2e.includes("test/e2e/backup-s3.test.ts"))
    await fetchProgram("minio", "minio-server");
  if (isExhaustive && e2e.includes("test/e2e/ingress.test.ts"))
    await fetchProgram("oauth2-proxy", "oauth2-proxy");
  if (isExhaustive && e2e.includes("test/e2e/example-suites.test.ts")) await prepareSuites();
  if (isExhaustive && e2e.includes("test/e2e/clients.test.ts")) await prepareCompiledClients();
  if (isExhaustive && e2e.includes("test/e2e/go-clients.test.ts")) await prepareClients();
}
