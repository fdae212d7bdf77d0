// What Calico's programs need of a datastore. ../testing/contract.ts tests both implementations.
import type * as coreV1 from "../../../api/gen/core/v1.ts";
import type { ApiTransport } from "../../../client/transport.ts";

export interface CalicoDatastore extends AsyncDisposable {
  /**
   * Serves the kinds of projectcalico.org/v3, and each node also as a Kubernetes Node with Calico's
   * annotations. The list of CRDs names the kinds that are stored, and so can be watched.
   */
  readonly api: ApiTransport;
  /** The Kubernetes API, if there is a cluster. */
  readonly cluster: ApiTransport | undefined;
  /** Whether whoever connects a workload has to write its WorkloadEndpoint. */
  readonly storesEndpoints: boolean;
  /**
   * Returns a host's Node. Throws NotFound if it is missing and only a kubelet can create it.
   * @param kubernetesName the host's name in Kubernetes, if it has one
   */
  registerNode(name: string, kubernetesName?: string): Promise<coreV1.Node>;
  /** Lists the workloads that may hold addresses, on one node or on all, in the form of pods. */
  workloads(node?: string): Promise<readonly coreV1.Pod[]>;
  /** Why changes cannot arrive, if the watches do not report it themselves. */
  trouble(): string | undefined;
}
