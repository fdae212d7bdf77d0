import type * as coreV1 from "../api/gen/core/v1.ts";
import type { FlagValues } from "../api/options/settings.ts";
import type { ApiTransport } from "../client/transport.ts";
import type { Clock } from "../platform/time/clock.ts";
import type { RuntimePod } from "../pod/runtime-pod.ts";
import type { NodeCredentialSource } from "./images/credentials.ts";
import type { PullWrapper } from "./images/manager.ts";
import type { NodePaths } from "./model/node-paths.ts";
import type { PauseRecord } from "./pause/record.ts";
import type { PodWarning } from "./pod/context.ts";
import type { DnsRelay } from "./pod/dns.ts";
import type { AdaptStatus } from "./pod/status-manager.ts";
import type { ComponentLogs } from "./server/logs.ts";
import type { ServingOptions } from "./server/serving.ts";
import type { KubeletSettings } from "./settings.ts";

type RequiredSetting = "containerRuntimeEndpoint" | "rootDir" | "kubernetesVersion";

/** Options of a kubelet. Omitted settings have upstream's defaults. */
export interface KubeletOptions
  extends Partial<Omit<KubeletSettings, RequiredSetting>>,
    Pick<KubeletSettings, RequiredSetting> {
  transport: ApiTransport;
  /** The flag values that /flagz shows. Defaults to the kubelet's settings. */
  flags?: FlagValues;
  credentialProviders?: NodeCredentialSource;
  /**
   * Docker configuration files, of which the first valid one has the node's registry logins.
   * Defaults to those in `rootDir`.
   */
  dockerConfigFiles?: readonly string[];
  aroundPull?: PullWrapper;
  /** Frees what the runtime keeps beyond its images, before images are deleted or pods evicted. */
  clearLayerCache?: (() => Promise<void>) | undefined;
  /**
   * Answers POST /images/METHOD of the kubelet's API, which takes and returns JSON. Without it
   * there is no such endpoint.
   */
  handleImageRequest?: (method: string, args: unknown) => Promise<object>;
  /** The same for POST /probe/METHOD, with which `kubun status` tests the pod network. */
  handleProbeRequest?: (method: string, args: unknown) => Promise<object>;
  /** Answers POST /volumes/METHOD with a stream, for `kubun backup` and `kubun restore`. */
  handleVolumeRequest?: (
    method: string,
    args: unknown,
    signal: AbortSignal,
  ) => AsyncIterable<Uint8Array>;
  componentLogs?: ComponentLogs | undefined;
  /** Answers GET /flows, with the messages of proto/kubun/cluster/v1/flows.proto. */
  listFlows?: ((request: Uint8Array) => Promise<Uint8Array>) | undefined;
  nodeName: string;
  /** Directory of the containers' logs; by default <rootDir>/logs. */
  podLogsDir?: string;
  /**
   * Directory of the symbolic links to the containers' logs; by default <rootDir>/container-logs.
   */
  containerLogsDir?: string;
  /**
   * Maps well-known directories, such as /var/lib/kubelet, to their actual locations for this node.
   */
  paths?: NodePaths;
  /**
   * The current directory of the default StorageClass's volumes. It may differ from the one in
   * which they were created.
   */
  localVolumesDir?: string;
  /** Tells when a backup has paused containers of the cluster. */
  pauses?: PauseRecord;
  serving?: ServingOptions;
  /**
   * Called before a missing Node is created. If it returns false, the Node gets no `podCIDR`, and
   * the controller assigns another.
   */
  isPodCidrFree?: () => Promise<boolean>;
  /** Used if the machine's DNS servers are all on loopback, and `resolvConf` is not set. */
  hostDnsRelay?: DnsRelay;
  /** Called when a pod's sandbox has its IPs. The containers start when it resolves. */
  onSandboxNetworkReady?: (pod: coreV1.Pod, addresses: readonly string[]) => Promise<void>;
  /** What may not work for a pod on this node. Each becomes an Event when its sandbox is created. */
  podWarnings?: ((pod: coreV1.Pod) => readonly PodWarning[]) | undefined;
  /** Resolves with why a pod must wait before it gets any volume or port. */
  holdBack?: ((pod: coreV1.Pod) => Promise<string | undefined>) | undefined;
  /** A directory of static pods that the cluster itself writes, beside the user's `staticPodPath`. */
  addonPodPath?: string | undefined;
  /** Returns what runs in place of a pod's spec. The API keeps the original. */
  adaptPod?: ((pod: coreV1.Pod) => coreV1.Pod) | undefined;
  /** Returns what the API gets in place of the status of a pod, which `adaptPod` may have changed. */
  adaptStatus?: AdaptStatus | undefined;
  /** Called with each state of a pod that is read from the runtime. */
  onPodObserved?: ((pod: RuntimePod) => void) | undefined;
  /** Resolves if a running container is seen to work. That ends its `unprobedReadyDelay`. */
  whenWorking?: ((containerId: string) => Promise<void> | undefined) | undefined;
  /**
   * Whether the settings may still be undone. Meanwhile, an eviction threshold that is met is a
   * finding, and evicts no pod.
   */
  isOnTrial?: () => boolean;
  /** Whether a pod that fills the disk is evicted although no disk threshold is set. */
  evictsDiskHogs?: boolean;
  /** The clock of periodic work, probes, backoff and grace periods. Default: the machine's. */
  clock?: Clock;
}
