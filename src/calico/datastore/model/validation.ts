// Defaults and validates objects that no API server checks: by the schemas of the CRDs, and by the
// rules of upstream's client (libcalico-go's clientv3).

import { shapeMismatches } from "../../../api/config/shape.ts";
import { copy } from "../../../api/equal.ts";
import { dns1123Subdomain } from "../../../api/names.ts";
import type { KubeObject } from "../../../api/object.ts";
import { isTieredPolicy, setCalicoDefaults } from "../../../api/rules/calico-defaults.ts";
import { missingProtocolErrors } from "../../../api/rules/calico-validation.ts";
import { network } from "../../../api/rules/calico-values.ts";
import { addressBits } from "../../../api/rules/ip.ts";
import { badRequest, type FieldError, invalid } from "../../../api/status.ts";
import { checkSyntax } from "../../../api/validation/calico-syntax.ts";
import { fieldError } from "../../../api/validation/calico-write-rules.ts";
import type { WriteOptions } from "../../../client/transport.ts";
import { bgpNode } from "../../bgp/config/node.ts";
import {
  type CalicoHostEndpoint,
  type CalicoNetworkSet,
  type CalicoPolicy,
  calicoPolicy,
  checkHostEndpoint,
} from "../../felix/convert/calico.ts";
import { profilePolicy, workloadMember } from "../../felix/convert/workloads.ts";
import { NAMESPACE, ORCHESTRATOR } from "../../felix/model/types.ts";
import type { IpPool } from "../../ipam/model/resources.ts";
import { toKubernetesNode } from "../../kubernetes/nodes.ts";
import { POLICY_PREFIX } from "../../kubernetes/policies.ts";
import type { Schema } from "../../resources/schema.ts";
import { endpointName, type WorkloadEndpoint, workloadField } from "../../resources/workloads.ts";
import type { DatastoreKind } from "./kinds.ts";

/** The API server's handling of a CRD's schema. */
export interface CompiledSchema {
  prune(object: KubeObject): string[];
  setDefaults(object: KubeObject): void;
  validate(object: KubeObject, old?: KubeObject): readonly FieldError[];
  validateMetadata(
    object: KubeObject,
    nameErrors: (name: string) => string[],
  ): readonly FieldError[];
}

export type CompileSchema = (schema: Schema) => CompiledSchema;

function checkEndpoint(endpoint: WorkloadEndpoint): void {
  const { metadata, spec } = endpoint;
  const field = workloadField(spec.orchestrator);
  if (!spec[field])
    throw new RangeError(`${field} is required with the orchestrator ${spec.orchestrator}`);
  if (metadata.name !== endpointName(spec))
    throw new RangeError(
      `the name must follow from node, orchestrator, ${field} and endpoint: expected name ${endpointName(spec)}`,
    );
  for (const text of spec.ipNetworks ?? []) {
    const { family, prefix } = network(text);
    if (prefix !== addressBits(family))
      throw new RangeError(`IP network ${text} contains multiple addresses`);
  }
  workloadMember(endpoint);
}

/** Finds what a schema cannot, such as unbalanced parentheses, by reading as Felix and BGP do. */
export function conversionErrors(kind: string, object: KubeObject): FieldError[] {
  try {
    if (isTieredPolicy(kind)) calicoPolicy(object as CalicoPolicy);
    checkSyntax(kind, object);
    if (kind === "BGPConfiguration" && !/^(default$|node\.)/.test(object.metadata.name ?? ""))
      return [fieldError("metadata.name", "must be default or node.NODENAME")];
    if (kind === "Profile") profilePolicy(object);
    if (kind === "HostEndpoint") checkHostEndpoint(object as CalicoHostEndpoint);
    if (kind === "WorkloadEndpoint") checkEndpoint(object as WorkloadEndpoint);
    if (kind === "Node") bgpNode(toKubernetesNode(object), 1);
    if (kind.endsWith("NetworkSet")) (object as CalicoNetworkSet).spec?.nets?.map(network);
    return [];
  } catch (error) {
    return [fieldError("spec", (error as Error).message)];
  }
}

/** Upstream's Felix and IPAM rely on the writer for these. */
export function setClientDefaults(kind: string, object: KubeObject): void {
  const { metadata } = object;
  setCalicoDefaults(kind, object, true);
  if (kind === "WorkloadEndpoint") {
    const { orchestrator } = (object as WorkloadEndpoint).spec;
    metadata.labels = {
      ...metadata.labels,
      [NAMESPACE]: metadata.namespace!,
      [ORCHESTRATOR]: orchestrator,
    };
  }
  if (kind === "IPPool") {
    const { spec } = object as IpPool;
    spec.allowedUses ??= ["Workload", "Tunnel"];
    spec.ipipMode ??= "Never";
    spec.vxlanMode ??= "Never";
  }
}

const metadataShape = {
  name: "string",
  namespace: "string",
  labels: { "*": "string" },
  annotations: { "*": "string" },
} as const;

function checkMetadataTypes({ metadata }: KubeObject): void {
  for (const { message, isUnknownField } of shapeMismatches(metadata, metadataShape, "metadata"))
    if (!isUnknownField) throw badRequest(message);
}

/** These bound the cost of CEL in the API server. Felix has no such limits. */
const isSizeLimit = ({ reason, field }: FieldError): boolean =>
  ["FieldValueTooLong", "FieldValueTooMany", "FieldValueDuplicate"].includes(reason) ||
  field === "<nil>";

export class Validator {
  readonly #compile: CompileSchema;
  readonly #compiled = new Map<DatastoreKind, CompiledSchema>();

  constructor(compile: CompileSchema) {
    this.#compile = compile;
  }

  /** Returns the object to store. Throws BadRequest or Invalid. */
  forWrite(
    kind: DatastoreKind,
    given: KubeObject,
    old?: KubeObject,
    options: WriteOptions = {},
  ): KubeObject {
    const schema = this.#schemaOf(kind);
    const object = copy(given) as KubeObject;
    checkMetadataTypes(object);
    const unknown = schema.prune(object).map((path) => `unknown field "${path}"`);
    if (unknown.length > 0 && options.fieldValidation === "Strict")
      throw badRequest(`strict decoding error: ${unknown.join(", ")}`);
    schema.setDefaults(object);
    // Kubernetes has accepted the original of a copy, which must not go unenforced for its size.
    const isCopy = kind.kind === "NetworkPolicy" && object.metadata.name?.startsWith(POLICY_PREFIX);
    const errors = schema.validate(object).filter((error) => !(isCopy && isSizeLimit(error)));
    this.#check(kind, object, errors);
    setClientDefaults(kind.kind, object);
    // Only pools have immutable fields, which are compared with their defaults filled in.
    const changes = old && kind.kind === "IPPool" ? schema.validate(object, old) : [];
    const nameErrors = isCopy || kind.kind === "IPAMHandle" ? () => [] : dns1123Subdomain;
    const others = [...changes, ...schema.validateMetadata(object, nameErrors)];
    if (others.length > 0) throw invalid(kind, object.metadata.name ?? "", others);
    return object;
  }

  /**
   * Defaults a stored object in place. Throws if it is invalid. A feature that only upstream has is
   * no reason: the components log it, and apply the rest of the object.
   */
  checkStored(kind: DatastoreKind, object: KubeObject): void {
    const schema = this.#schemaOf(kind);
    checkMetadataTypes(object);
    // Without a misspelled field, a rule would match more than its author meant.
    const [unknown] = /Policy|Profile|NetworkSet/.test(kind.kind)
      ? schema.prune(object).filter((path) => path.startsWith("spec."))
      : [];
    if (unknown) throw badRequest(`unknown field "${unknown}"`);
    schema.setDefaults(object);
    const errors = schema
      .validate(object)
      .filter((error) => !isSizeLimit(error) && !error.message.includes("kubun does not support"));
    this.#check(kind, object, errors);
  }

  #check(kind: DatastoreKind, object: KubeObject, schemaErrors: readonly FieldError[]): void {
    // The parser explains a wrong selector or CIDR better than the schema's pattern does.
    const isReadable = schemaErrors.every(
      ({ field, message }) =>
        /(selector|nets\[\d+\])$/i.test(field) && message.includes("should match"),
    );
    const found = isReadable ? conversionErrors(kind.kind, object) : [];
    const errors = found.length > 0 ? found : [...schemaErrors, ...missingProtocolErrors(object)];
    if (errors.length > 0) throw invalid(kind, object.metadata.name ?? "", errors);
  }

  #schemaOf(kind: DatastoreKind): CompiledSchema {
    return this.#compiled.getOrInsertComputed(kind, () => this.#compile(kind.schema));
  }
}
