// Refuses the certificates of nodes that were removed from a kubun cluster. Upstream has no
// certificate revocation.
import type * as core from "../../api/gen/core/v1.ts";
import { removedNodesConfigMap, revokedBeforeKey } from "../../api/rules/node-join.ts";
import { forbidden, type StatusError, unauthorized } from "../../api/status.ts";
import { certificatesIn } from "../../platform/crypto/certificate.ts";
import { X509Certificate } from "../../platform/crypto/x509/keys.ts";
import type { UserInfo } from "../model/request.ts";
import type { WatchCache } from "../storage/watch-cache.ts";
import { nodeNameOfAgent, nodeNameOfUser } from "./node-identity.ts";

const removedNodesKey = `${removedNodesConfigMap.namespace}/${removedNodesConfigMap.name}`;

/**
 * Calls `end` if the certificate of a long-running request is revoked. Returns a function that
 * unsubscribes.
 */
export type SubscribeToRevocation = (end: (error: StatusError) => void) => () => void;

const notBefore = (certificate: string | Uint8Array): number =>
  new X509Certificate(certificate).validFromDate.getTime();

export class NodeRevocation {
  readonly #configMaps: WatchCache;
  readonly #clientCa: string;

  constructor(configMaps: WatchCache, clientCa = "") {
    this.#configMaps = configMaps;
    this.#clientCa = clientCa;
  }

  /**
   * Throws a StatusError for a revoked certificate. Returns undefined for a user who is not a node.
   * @param readResource the requested resource if the request is read-only
   */
  check(
    user: UserInfo,
    certificate: Uint8Array,
    readResource: string | undefined,
  ): SubscribeToRevocation | undefined {
    const node = nodeNameOfUser(user) ?? nodeNameOfAgent(user);
    if (!node) return undefined;
    // A removed node's kubelet may still read nodes and pods, to observe their deletion. The Node
    // authorizer limits it to its own objects.
    const isExempt =
      nodeNameOfUser(user) !== undefined && (readResource === "nodes" || readResource === "pods");
    const initialError = this.#revocationError(node, certificate, isExempt);
    if (initialError) throw initialError;
    return (end) =>
      this.#configMaps.listen(
        ({ entry }) => {
          const error =
            entry.key === removedNodesKey && this.#revocationError(node, certificate, isExempt);
          if (error) end(error);
        },
        { namespace: removedNodesConfigMap.namespace },
      );
  }

  #revocationError(
    node: string,
    certificate: Uint8Array,
    isExempt: boolean,
  ): StatusError | undefined {
    const { data } = (this.#configMaps.get(removedNodesKey)?.object ??
      {}) as Partial<core.ConfigMap>;
    if (!data) return undefined;
    const cutoff = data[revokedBeforeKey(node)];
    if (cutoff && this.#isIssuedBefore(certificate, Date.parse(cutoff))) return unauthorized();
    if (isExempt || !Object.hasOwn(data, node)) return undefined;
    return forbidden(
      { resource: "nodes" },
      node,
      "the node has left the cluster, and needs a token to join again",
    );
  }

  /**
   * Whether a certificate was issued before the cutoff. Control plane certificates, whose notBefore
   * equals the CA's, are excluded: a control plane machine holds the CA key, so only a CA rotation
   * can revoke its access.
   */
  #isIssuedBefore(certificate: Uint8Array, cutoff: number): boolean {
    const time = notBefore(certificate);
    return time < cutoff && !certificatesIn(this.#clientCa).some((ca) => notBefore(ca) === time);
  }
}
