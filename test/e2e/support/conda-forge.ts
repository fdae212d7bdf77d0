// The programs that tests take from conda-forge.
import { join } from "node:path";
import { cached, must, peerCache } from "./peer-cache.ts";

/** Each peer's package and version. */
export const condaPackages = {
  coredns: "coredns=1.8.4",
  grpcurl: "grpcurl=1.9.3",
  minio: "minio-server=2025.01.20.14.49.07",
  nodejs: "nodejs=26.10.0",
  "oauth2-proxy": "oauth2-proxy=7.15.1",
  tilt: "tilt=0.36.3",
  traefik: "traefik=3.7.1",
  upstream: "kubernetes-server=1.34.3",
} as const;

export type CondaPeer = keyof typeof condaPackages;

export const isCondaPeer = (peer: string): peer is CondaPeer => Object.hasOwn(condaPackages, peer);

const entryOf = (peer: CondaPeer): string => condaPackages[peer].replace("=", "-");

/** Where the package is once it has been fetched. Its programs are in `bin`. */
export const condaDirectory = (peer: CondaPeer): string => join(peerCache, entryOf(peer));

export function fetchFromCondaForge(peer: CondaPeer): void {
  cached(peer, entryOf(peer), (scratch) => {
    if (!Bun.which("micromamba"))
      throw new Error(`Failed to download ${condaPackages[peer]}: install micromamba`);
    // conda writes the final path into some files.
    const prefix = [`--prefix=${scratch}/out`, `--relocate-prefix=${condaDirectory(peer)}`];
    must(
      ["micromamba", "create", "-y", ...prefix, "-c", "conda-forge", condaPackages[peer]],
      scratch,
    );
  });
}
