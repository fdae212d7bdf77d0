// The temporary cluster of `kubun check`: a control plane and three strict simulated nodes in this
// process, on a clock that only the check advances.

import { LOCAL_PROVISIONER } from "../api/rules/local-volumes.ts";
import type { KubernetesVersion } from "../api/version.ts";
import { taskThread } from "../apiserver/offload/thread.ts";
import { type CheckCluster, type CheckControls, runCheck } from "../check/mod.ts";
import type { CheckReport } from "../check/model/report.ts";
import type { CheckRequest } from "../check/model/request.ts";
import { storageClasses } from "../client/resources.ts";
import type { ApiTransport, Target, WriteOptions } from "../client/transport.ts";
import { createIfMissing } from "../cluster/addons/objects.ts";
import { createSimulation } from "../cluster/addons/simulated-cluster.ts";
import { controlPlane } from "../cluster/control-plane/control-plane.ts";
import { ADMINS, adminBinding } from "../kind/kubeadm/admins.ts";
import { ComponentGroup } from "../platform/component-group.ts";
import { setLogWriter } from "../platform/log.ts";
import { nextTurn, sleep } from "../platform/time/timers.ts";

import { MemoryStore } from "../store/memory.ts";
import { newPki } from "./control-plane.ts";
import { specOf } from "./spec.ts";
import { SteppedClock } from "./stepped-clock.ts";

const NODES = 3;
/** A pod that was ready at once would hide the gaps of a rollout. */
const POD_START_DELAY = 1000;
const MAX_FAILED_PODS = 5;

/** Not "standard", which a chart may bring: Helm would refuse to take it over. */
const defaultClass = {
  metadata: {
    name: "kubun-check",
    annotations: { "storageclass.kubernetes.io/is-default-class": "true" },
  },
  provisioner: LOCAL_PROVISIONER,
  volumeBindingMode: "WaitForFirstConsumer",
  allowVolumeExpansion: true,
};

const administrator = { name: "kubernetes-admin", groups: [ADMINS, "system:authenticated"] };

/** These are a quarter of all writes, and nothing reads them. */
const isNormalEvent = ({ resource }: Target, object: { type?: string }): boolean =>
  resource === "events" && object.type === "Normal";

/** Counts the requests of a cluster's components. */
class Activity {
  progress = 0;
  inFlight = 0;

  async #count<T>(request: Promise<T>, changed?: Target): Promise<T> {
    this.inFlight++;
    try {
      const response = await request;
      if (changed && !["events", "leases"].includes(changed.resource)) this.progress++;
      return response;
    } finally {
      this.inFlight--;
    }
  }

  wrap(api: ApiTransport): ApiTransport {
    return {
      get: (...args) => this.#count(api.get(...args)),
      list: (...args) => this.#count(api.list(...args)),
      create: async <T>(target: Target, object: object, options?: WriteOptions) =>
        isNormalEvent(target, object)
          ? (object as T)
          : this.#count(api.create<T>(target, object, options), target),
      update: (...args) => this.#count(api.update(...args)),
      patch: (...args) => this.#count(api.patch(...args)),
      delete: (...args) => this.#count(api.delete(...args), args[0]),
      deleteCollection: (...args) => this.#count(api.deleteCollection(...args)),
      watch: (...args) => api.watch(...args),
      raw: (path) => this.#count(api.raw(path)),
    };
  }
}

async function startCluster(kubernetesVersion: KubernetesVersion): Promise<CheckCluster> {
  const spec = specOf({
    kubernetesVersion,
    disable: ["console"],
    // The check reads no Endpoints, and does the work of the others itself: see check/run/jobs.ts.
    controllerManagerArgs: ["controllers=*,-endpoint,-cronjob,-ttl-after-finished"],
  });
  const clock = new SteppedClock();
  const store = new MemoryStore();
  const activity = new Activity();
  const group = new ComponentGroup();
  group.adopt({
    name: "etcd",
    start: async () => {},
    notReady: () => undefined,
    stop: async () => store.stop(),
  });
  return group.rollBackOnError(async () => {
    const { api, transport } = await controlPlane(spec, newPki(), store.client(), {
      group,
      listen: [],
      clock,
      isOffline: true,
      useServiceAccountCredentials: true,
      wrapTransport: (direct) => activity.wrap(direct),
    });
    const root = transport("kubun:simulation", "system:masters");
    const simulation = createSimulation(spec, {
      transport: root,
      clock,
      simulatedNodes: NODES,
      strict: true,
      podStartDelay: POD_START_DELAY,
      maxFailedPods: MAX_FAILED_PODS,
      provisionsAllClasses: true,
    });
    await Promise.all([
      group.start(simulation),
      root.create(storageClasses, defaultClass),
      createIfMissing(root, adminBinding),
    ]);
    const idle = async (): Promise<void> => {
      // Watch events travel in microtasks, so by the next turn a write has filled its queues.
      do await (taskThread.isBusy ? sleep(1) : nextTurn());
      while (clock.isHeld || activity.inFlight > 0 || api.isSyncingCrds);
    };
    // Of two default StorageClasses, the newer counts.
    clock.advance(1000);
    await idle();
    return {
      api: api.transport(administrator),
      get progress() {
        return activity.progress;
      },
      fetch(request) {
        const { pathname, search } = new URL(request.url);
        return api.fetch(request, { target: pathname + search, user: administrator });
      },
      kinds: () =>
        [...api.resources.all()]
          .filter(({ info }) => !api.resources.disabled.has(info))
          .map(({ info: { group, version, kind, plural, namespaced } }) => ({
            group,
            version,
            kind,
            resource: plural,
            namespaced,
          })),
      idle,
      advance: (milliseconds) => clock.advance(milliseconds),
      [Symbol.asyncDispose]: () => group.stop(),
    };
  });
}

let runningChecks = 0;
let restoreLog = (): void => {};

/** Runs a check in this process. Its controllers' errors are in the report, and are not logged. */
export async function checkInProcess(
  request: CheckRequest,
  controls: CheckControls,
): Promise<CheckReport> {
  if (runningChecks++ === 0 && !process.env.KUBUN_DEBUG) restoreLog = setLogWriter(() => {});
  try {
    return await runCheck(request, startCluster, controls);
  } finally {
    if (--runningChecks === 0) restoreLog();
  }
}
