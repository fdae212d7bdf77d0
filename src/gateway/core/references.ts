// Resolves references to Services and Secrets.
import { createPrivateKey, X509Certificate } from "node:crypto";
import type * as core from "../../api/gen/core/v1.ts";
import { GROUP, type ObjectRef } from "../model/api.ts";
import type { Problem } from "../model/conditions.ts";
import type { Backend, Certificate, Source } from "../model/table.ts";
import type { Snapshot } from "./model.ts";

export const isProblem = (value: object): value is Problem => "reason" in value;

const protocols: ReadonlyMap<string, Backend["protocol"]> = new Map([
  ["kubernetes.io/h2c", "h2c"],
  ["h2c", "h2c"],
  ["grpc", "h2c"],
  ["https", "https"],
  ["kubernetes.io/wss", "https"],
]);

/** @param port the number or the name of one of the Service's ports */
export function resolveService(snapshot: Snapshot, key: string, port: number | string | undefined): Backend | Problem {
  const spec = snapshot.services.get(key)?.spec;
  if (!spec) return { reason: "BackendNotFound", message: `Service ${key} not found` };
  // Otherwise anyone who can create a Service could reach everything that this process can (CVE-2021-25740).
  if (spec.type === "ExternalName")
    return { reason: "InvalidKind", message: `Service ${key} is of type ExternalName, which is not supported` };
  const found = spec.ports?.find((p) => (p.port === port || p.name === port) && (p.protocol ?? "TCP") === "TCP");
  if (!found) return { reason: "BackendNotFound", message: `Service ${key} has no TCP port ${port}` };
  return {
    service: key,
    port: found.name ?? "",
    protocol: protocols.get(found.appProtocol?.toLowerCase() ?? "") ?? "http",
    family: spec.ipFamilies?.[0] ?? "IPv4",
    affinity: spec.sessionAffinity === "ClientIP",
  };
}

/** Cached because parsing is slow, and because the data path caches TLS contexts by object identity. */
const parsed = new WeakMap<core.Secret, Certificate | string>();

function parseCertificate({ data }: core.Secret): Certificate | string {
  const [cert, key] = ["tls.crt", "tls.key"].map((name) => Buffer.from(data?.[name] ?? "", "base64").toString());
  if (!cert || !key) return "it has no tls.crt or no tls.key";
  try {
    const leaf = new X509Certificate(cert);
    if (!leaf.checkPrivateKey(createPrivateKey(key))) return "the private key does not match the certificate";
    return { cert, key, covers: (host) => leaf.checkHost(host) !== undefined };
  } catch (error) {
    return (error as Error).message;
  }
}

export function resolveSecret(snapshot: Snapshot, key: string): Certificate | Problem {
  const secret = snapshot.secrets.get(key);
  if (!secret) return { reason: "InvalidCertificateRef", message: `Secret ${key} not found` };
  const result = parsed.get(secret) ?? parseCertificate(secret);
  parsed.set(secret, result);
  return typeof result === "string"
    ? { reason: "InvalidCertificateRef", message: `Secret ${key} is not a TLS certificate: ${result}` }
    : result;
}

/** The key of the object that `ref` names, unless it is in another namespace and no ReferenceGrant there allows that. */
export function permittedKey(snapshot: Snapshot, source: Source, ref: ObjectRef): string | Problem {
  const namespace = ref.namespace ?? source.namespace;
  const key = `${namespace}/${ref.name}`;
  const isGranted =
    namespace === source.namespace ||
    snapshot.referenceGrants.some(
      ({ metadata, spec }) =>
        metadata.namespace === namespace &&
        spec.from.some((from) => from.group === GROUP && from.kind === source.kind && from.namespace === source.namespace) &&
        spec.to.some((to) => to.group === ref.group && to.kind === ref.kind && (to.name ?? ref.name) === ref.name),
    );
  return isGranted ? key : { reason: "RefNotPermitted", message: `No ReferenceGrant allows the reference to ${ref.kind} ${key}` };
}
