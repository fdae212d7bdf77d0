// The control plane of `kubun up`, in this process and in memory. The API server opens a socket
// only on request.

import { FaultInjector } from "../apiserver/faults/injector.ts";
import { KubectlDeletions } from "../apiserver/faults/kubectl-deletions.ts";
import type { LocalWebhooks } from "../apiserver/model/local-webhooks.ts";
import type { OffsetClock } from "../client/offset-clock.ts";
import {
  type ControlPlaneOptions,
  controlPlane,
  createApiServer,
  type RunningControlPlane,
} from "../cluster/control-plane/control-plane.ts";
import type { PlanePki } from "../cluster/credentials/plane-pki.ts";
import type { ClusterSpec } from "../cluster/model/spec.ts";
import type { SpecDir } from "../components/model/paths.ts";
// Import these modules here, so that they load with the library and not during a test's first
// start.
import "../apiserver/mod.ts";
import "../controllers/all.ts";
import "../controllers/mod.ts";
import "../scheduler/mod.ts";
import { ComponentGroup } from "../platform/component-group.ts";
import {
  generateEcKeys,
  issueCertificate,
  type KeyPair,
  privatePem,
  publicPem,
} from "../platform/crypto/certificate.ts";
import type { MemoryStore } from "../store/memory.ts";

const DAY = 86_400_000;

export interface ControlPlane
  extends Pick<RunningControlPlane, "api" | "transport" | "programTransport"> {
  readonly ca: KeyPair;
  readonly faults: FaultInjector;
  readonly localWebhooks: LocalWebhooks;
  /**
   * Starts a second API server on the same store, which listens at `address` for external clients.
   * It stops with the control plane.
   */
  serve(certificate: KeyPair): Promise<{ address: string }>;
  stop(): Promise<void>;
}

export function newPki(): PlanePki {
  const keys = generateEcKeys();
  const validity = {
    notBefore: new Date(Date.now() - DAY),
    notAfter: new Date(Date.now() + 3650 * DAY),
  };
  return {
    ca: issueCertificate({ commonName: "kubun-library", isCa: true, ...validity }),
    serviceAccountKeys: {
      privateKey: privatePem(keys.privateKey),
      publicKey: publicPem(keys.publicKey),
    },
  };
}

/**
 * @param dir the directory against which relative file paths in the spec are resolved; by
 *   default the working directory
 */
export async function startControlPlane(
  spec: ClusterSpec,
  clock: OffsetClock,
  store: MemoryStore,
  dir?: SpecDir,
  pki: PlanePki = newPki(),
): Promise<ControlPlane> {
  const group = new ComponentGroup();
  group.adopt({
    name: "etcd",
    start: async () => {},
    notReady: () => undefined,
    stop: async () => store.stop(),
  });
  const faults = new FaultInjector();
  const localWebhooks: LocalWebhooks = new Map();
  const options: ControlPlaneOptions = {
    group,
    dir,
    listen: [],
    clock,
    testControls: { faults, localWebhooks, clock, kubectlDeletions: new KubectlDeletions() },
    serviceAccountIssuer: "https://kubernetes.default.svc",
    useServiceAccountCredentials: true,
  };
  const { api, transport, programTransport } = await group.rollBackOnError(() =>
    controlPlane(spec, pki, store.client(), options),
  );
  return {
    api,
    ca: pki.ca,
    faults,
    localWebhooks,
    transport,
    programTransport,
    stop: () => group.stop(),
    async serve(current) {
      const serving = { current, onRenewed() {} };
      const listening = await createApiServer(spec, { ...pki, serving }, store.client(), {
        ...options,
        listen: [{ host: "127.0.0.1", port: 0 }],
      });
      return { address: (await group.start(listening)).address! };
    },
  };
}
