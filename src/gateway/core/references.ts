// Resolves references to Services and Secrets.
import { createPrivateKey, X509Certificate } from "node:crypto";
import type * as core from "../../api/gen/core/v1.ts";
import { GROUP, type ObjectRef } from "../model/api.ts";
import type { Problem } from "../model/conditions.ts";
import { isLocalName } from "../model/local-addresses.ts";
import type { Backend, Certificate, RuleSource } from "../model/table.ts";
import type { Snapshot } from "./model.ts";

export const isProblem = (value: object): value is Problem => "reason" in value;

const protocols: ReadonlyMap<string, Backend["protocol"]> = new Map([
  ["kubernetes.io/h2c", "h2c"],
  ["h2c", "h2c"],
  ["grpc", "h2c"],
  ["https", "https"],
  ["kubernetes.io/wss", "https"],
]);

const protocolOf = (port: core.ServicePort | undefined): Backend["protocol"] =>
  protocols.get(port?.appProtocol?.toLowerCase() ?? "") ?? "http";

/** @param port the number or the name of one of the Service's ports */
export function resolveService(
  snapshot: Snapshot,
  key: string,
  port: number | string | undefined,
): Backend | Problem {
  const spec = snapshot.services.get(key)?.spec;
  if (!spec) return { reason: "BackendNotFound", message: `Service ${key} not found` };
  // Gateway API advises against ExternalName backends (CVE-2021-25740). Ingresses use
  // `resolveBackend`.
  if (spec.type === "ExternalName")
    return {
      reason: "InvalidKind",
      message: `Service ${key} is of type ExternalName, which is not supported`,
    };
  const found = spec.ports?.find(
    (p) => (p.port === port || p.name === port) && (p.protocol ?? "TCP") === "TCP",
  );
  if (!found)
    return { reason: "BackendNotFound", message: `Service ${key} has no TCP port ${port}` };
  return {
    service: key,
    port: found.name ?? "",
    protocol: protocolOf(found),
    family: spec.ipFamilies?.[0] ?? "IPv4",
    affinity: spec.sessionAffinity === "ClientIP",
  };
}

/**
 * Converts a Service DNS name to its key: "web.default.svc.cluster.local" becomes "default/web".
 * Undefined for other hosts.
 */
export function serviceKeyOf(host: string): string | undefined {
  const [, name, namespace] = /^([^.]+)\.([^.]+)\.svc(?:\.|$)/.exec(host) ?? [];
  return name && `${namespace}/${name}`;
}

/**
 * A backend outside the cluster. Its IP addresses are validated in the data path rather than here,
 * because DNS can change.
 */
export const externalBackend = (host: string, port: number): Backend => ({
  service: "",
  port: "",
  protocol: "http",
  family: "",
  affinity: false,
  external: { host, port },
});

const MAX_EXTERNAL_NAMES = 4;

/** Like `resolveService`, but follows an ExternalName, to another Service or out of the cluster. */
export function resolveBackend(
  snapshot: Snapshot,
  key: string,
  port: number | string | undefined,
  depth = 0,
): Backend | Problem {
  const spec = snapshot.services.get(key)?.spec;
  if (spec?.type !== "ExternalName") return resolveService(snapshot, key, port);
  if (depth === MAX_EXTERNAL_NAMES)
    return {
      reason: "BackendNotFound",
      message: `The ExternalName of Service ${key} leads to a loop`,
    };
  const declared = spec.ports?.find((p) => p.port === port || p.name === port);
  const number =
    typeof declared?.targetPort === "number" ? declared.targetPort : (declared?.port ?? port);
  const host = spec.externalName?.replace(/\.$/, "") ?? "";
  const next = serviceKeyOf(host);
  if (next) return resolveBackend(snapshot, next, number, depth + 1);
  if (typeof number !== "number")
    return { reason: "BackendNotFound", message: `Service ${key} has no TCP port ${port}` };
  if (isLocalName(host))
    return {
      reason: "RefNotPermitted",
      message: `Service ${key} names ${host}, which is local to the machine`,
    };
  return { ...externalBackend(host, number), service: key, protocol: protocolOf(declared) };
}

/**
 * Cached because parsing is slow, and because the data path caches TLS contexts by object identity.
 */
const parsed = new WeakMap<core.Secret, Certificate | string>();

function parseCertificate({ data }: core.Secret): Certificate | string {
  const [cert, key] = ["tls.crt", "tls.key"].map((name) =>
    Buffer.from(data?.[name] ?? "", "base64").toString(),
  );
  if (!cert || !key) return "it has no tls.crt or no tls.key";
  try {
    const leaf = new X509Certificate(cert);
    if (!leaf.checkPrivateKey(createPrivateKey(key)))
      return "the private key does not match the certificate";
    return { cert, key, matchesHost: (host) => leaf.checkHost(host) !== undefined };
  } catch (error) {
    return (error as Error).message;
  }
}

export function resolveSecret(snapshot: Snapshot, key: string): Certificate | Problem {
  const secret = snapshot.secrets.get(key);
  if (!secret) return { reason: "InvalidCertificateRef", message: `Secret ${key} not found` };
  const result = parsed.getOrInsertComputed(secret, () => parseCertificate(secret));
  return typeof result === "string"
    ? {
        reason: "InvalidCertificateRef",
        message: `Secret ${key} is not a TLS certificate: ${result}`,
      }
    : result;
}

/**
 * Returns the referenced object's "namespace/name", or a Problem for a cross-namespace reference
 * that no ReferenceGrant allows.
 */
export function checkReferenceGrant(
  snapshot: Snapshot,
  source: RuleSource,
  ref: ObjectRef,
): string | Problem {
  const namespace = ref.namespace ?? source.namespace;
  const key = `${namespace}/${ref.name}`;
  const isGranted =
    namespace === source.namespace ||
    snapshot.referenceGrants.some(
      ({ metadata, spec }) =>
        metadata.namespace === namespace &&
        spec.from.some(
          (from) =>
            from.group === GROUP &&
            from.kind === source.kind &&
            from.namespace === source.namespace,
        ) &&
        spec.to.some(
          (to) =>
            to.group === ref.group && to.kind === ref.kind && (to.name ?? ref.name) === ref.name,
        ),
    );
  return isGranted
    ? key
    : {
        reason: "RefNotPermitted",
        message: `No ReferenceGrant allows the reference to ${ref.kind} ${key}`,
      };
}
