// A script's objects in one cluster, and the form in which they are compared.
import { X509Certificate } from "node:crypto";
import type * as certificates from "../../../../src/api/gen/certificates/v1.ts";
import type * as coreV1 from "../../../../src/api/gen/core/v1.ts";
import type { Kinds } from "../../../../src/api/gen/kinds.ts";
import type { KubeObject } from "../../../../src/api/object.ts";
import { builtin } from "../../../../src/client/resources.ts";
import { type Kind, SCOPE } from "../scenario.ts";
import { Describer } from "../snapshot.ts";
import type { Scope } from "./side.ts";

const decode = (base64: string): string => Buffer.from(base64, "base64").toString();

function describeCertificate(base64: string): object {
  const certificate = new X509Certificate(decode(base64));
  const { subject, issuer, subjectAltName, keyUsage, ca, validFromDate, validToDate } = certificate;
  const minutes = Math.round((validToDate.getTime() - validFromDate.getTime()) / 60_000);
  // The extension's identifier, followed by TRUE.
  const hasCriticalNames = certificate.raw.includes(Buffer.from("0603551d110101ff", "hex"));
  const names = subjectAltName?.split(", ").sort();
  return { subject, issuer, names, hasCriticalNames, keyUsage, ca, minutes };
}

/** Replaces what is signed by its contents. */
function withoutSignatures(object: KubeObject): object {
  const { status } = object as certificates.CertificateSigningRequest;
  if (status?.certificate)
    return {
      ...object,
      status: { ...status, certificate: describeCertificate(status.certificate) },
    };
  const { data } = object as coreV1.Secret;
  const claims = object.kind === "Secret" && decode(data?.token ?? "").split(".")[1];
  return claims ? { ...object, data: { ...data, token: JSON.parse(decode(claims)) } } : object;
}

/** Tools such as Argo CD ignore fields by their manager. */
const managersOf = ({ metadata }: KubeObject): string =>
  (metadata.managedFields ?? [])
    .map(({ manager, operation, subresource = "" }) => `${manager} ${operation} ${subresource}`)
    .sort()
    .join();

export class View {
  readonly #name: string;
  readonly #scope: Scope;

  constructor(name: string, scope: Scope) {
    this.#name = name;
    this.#scope = scope;
  }

  all<K extends Kind>(kind: K): Kinds[K][] {
    const wanted = builtin(kind).kind;
    return [...this.#scope.objects.values()].filter(
      (object) => object.kind === wanted,
    ) as Kinds[K][];
  }

  get<K extends Kind>(kind: K, name: string): Kinds[K] | undefined {
    const wanted = name.replace(SCOPE, this.#name);
    return this.all(kind).find((object) => (object as KubeObject).metadata.name === wanted);
  }

  hasEvent(reason: string): boolean {
    return this.all("v1/Event").some((event) => event.reason === reason);
  }

  /** Objects by "Kind/name", and the distinct Events by "Event/reason". */
  snapshot(): Record<string, unknown> {
    const describer = new Describer(this.#name);
    const objects = [...this.#scope.objects.values()];
    for (const object of objects) describer.learn(object);
    const compared = objects.map((object) => {
      if (object.kind !== "Event")
        return { ...withoutSignatures(object), managers: managersOf(object) };
      const { involvedObject, type, reason, message, source } = object as coreV1.Event;
      const text = `${source?.component}: ${type} ${involvedObject.kind} ${involvedObject.name}: ${message}`;
      return { kind: "Event", metadata: { name: reason }, text };
    });
    const descriptions = describer
      .inOrder(compared)
      .map(({ description }) => description as KubeObject & { text?: string });
    const groups = Map.groupBy(descriptions, ({ kind, metadata }) => `${kind}/${metadata.name}`);
    return Object.fromEntries(
      Array.from(groups, ([key, all]) => [
        key,
        key.startsWith("Event/") ? [...new Set(all.map(({ text }) => text))] : all,
      ]),
    );
  }
}
