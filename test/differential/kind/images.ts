// Two node images of the same Kubernetes version: kubun's, and a peer with upstream's kubeadm and
// components. The comparison and the benchmark use both.
import { dirname, join } from "node:path";
import { condaDirectory, condaPackages } from "../../e2e/support/conda-forge.ts";
import { buildNodeImage, NODE_IMAGE } from "../../e2e/support/docker-host.ts";
import { upstream } from "../../e2e/support/upstream.ts";

export const KUBEADM_IMAGE = "kubeadm-node";

/** Such as "1.34". */
export const PEER_VERSION: string = /\d+\.\d+/.exec(condaPackages.upstream)![0];

/** @param dir for Docker's data; the caller removes it */
export function buildBothImages(dir: string): Promise<void> {
  const script = `docker build --network=host --tag=${KUBEADM_IMAGE} --build-arg=NODE_IMAGE=${NODE_IMAGE} \\
    --build-context="upstream=${dirname(upstream("kubeadm"))}" \\
    --build-context="coredns=${condaDirectory("coredns")}/bin" "${join(import.meta.dirname, "peer")}"`;
  return buildNodeImage(dir, { version: PEER_VERSION, script });
}
