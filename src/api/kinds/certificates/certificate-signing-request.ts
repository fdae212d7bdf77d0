import { Buffer } from "../../../platform/buffer.ts";
import { publicKeyOfCsr } from "../../../platform/crypto/certificate-request.ts";
import { pemBlocks } from "../../../platform/crypto/x509/pem.ts";
import { parseCertificate } from "../../../platform/tls/x509/certificate.ts";
import { deepEqual } from "../../equal.ts";
import type * as certificates from "../../gen/certificates/v1.ts";
import { pathSegment } from "../../names.ts";
import { age, ageColumn, humanDuration, name, nameColumn, text } from "../../printers/column.ts";
import { allUsages } from "../../rules/certificate-usages.ts";
import { conditionStatuses } from "../../validation/conditions.ts";
import type { Errors } from "../../validation/errors.ts";
import { validateSignerName } from "../../validation/signers.ts";
import type { Rules } from "../model/kind.ts";

const blocksOf = (base64: string | undefined) =>
  pemBlocks(Buffer.from(base64 ?? "", "base64").toString("latin1"));

function requestProblem(base64: string | undefined): string | undefined {
  const [block] = blocksOf(base64);
  if (block?.type !== "CERTIFICATE REQUEST") return "PEM block type must be CERTIFICATE REQUEST";
  try {
    return publicKeyOfCsr(block.bytes).isSelfSigned()
      ? undefined
      : "the signature does not match the public key";
  } catch {
    return "must be a valid PKCS#10 CSR";
  }
}

function certificateProblem(base64: string | undefined): string | undefined {
  const blocks = blocksOf(base64);
  for (const { type, hasHeaders, bytes } of blocks) {
    if (type !== "CERTIFICATE")
      return `only CERTIFICATE PEM blocks are allowed, found ${JSON.stringify(type)}`;
    if (hasHeaders) return "no PEM block headers are permitted";
    try {
      parseCertificate(bytes);
    } catch {
      return "x509: malformed certificate";
    }
  }
  return blocks.length === 0 ? "must contain at least one CERTIFICATE PEM block" : undefined;
}

function validateSpec(s: certificates.CertificateSigningRequestSpec, errors: Errors): void {
  const problem = requestProblem(s.request);
  if (problem) errors.invalid("spec.request", s.request, problem);
  if (!s.usages?.length) errors.required("spec.usages");
  (s.usages ?? []).forEach((u, i) => {
    if (!allUsages.includes(u)) errors.notSupported(`spec.usages[${i}]`, u, allUsages);
  });
  const seen = new Set<string>();
  (s.usages ?? []).forEach((u, i) => {
    if (seen.has(u)) errors.duplicate(`spec.usages[${i}]`, u);
    seen.add(u);
  });
  validateSignerName(s.signerName, "spec.signerName", errors);
  if (s.signerName === "kubernetes.io/legacy-unknown")
    errors.invalid(
      "spec.signerName",
      s.signerName,
      "the legacy signerName is not allowed via this API version",
    );
  if (s.expirationSeconds !== undefined && s.expirationSeconds < 600)
    errors.invalid(
      "spec.expirationSeconds",
      s.expirationSeconds,
      "may not specify a duration less than 600 seconds (10 minutes)",
    );
}

const decisions = ["Approved", "Denied"];

type Condition = certificates.CertificateSigningRequestCondition;

function validateConditions(list: readonly Condition[], errors: Errors): void {
  const seen = new Set<string>();
  list.forEach((c, i) => {
    const at = `status.conditions[${i}]`;
    if (!c.type) errors.required(`${at}.type`);
    const statuses = ["Approved", "Denied", "Failed"].includes(c.type)
      ? ["True"]
      : conditionStatuses;
    if (!c.status) errors.required(`${at}.status`);
    else if (!statuses.includes(c.status)) errors.notSupported(`${at}.status`, c.status, statuses);
    if (seen.has(c.type)) errors.duplicate(`${at}.type`, c.type);
    seen.add(c.type);
    if (decisions.includes(c.type) && decisions.every((d) => seen.has(d)))
      errors.invalid(
        errors.gates.has("CSRDecisionErrorPath") ? "status.conditions" : `${at}.type`,
        c.type,
        "Approved and Denied conditions are mutually exclusive",
      );
  });
}

/** Approved and Denied conditions cannot be removed, and can be set only through /approval. */
function validateUpdate(
  r: certificates.CertificateSigningRequest,
  old: certificates.CertificateSigningRequest,
  subresource: string,
  errors: Errors,
): void {
  for (const type of [...decisions, "Failed"]) {
    const [newConditions, oldConditions] = [r, old].map((x) =>
      (x.status?.conditions ?? []).filter((c) => c.type === type),
    );
    const forbid = (verb: string) =>
      errors.forbidden(
        "status.conditions",
        `updates may not ${verb} a condition of type ${JSON.stringify(type)}`,
      );
    if (newConditions!.length < oldConditions!.length) forbid("remove");
    else if (subresource === "approval" || type === "Failed") continue;
    else if (newConditions!.length > oldConditions!.length) forbid("add");
    else if (!deepEqual(newConditions, oldConditions)) forbid("modify");
  }
  const [certificate, issued] = [r.status?.certificate, old.status?.certificate];
  if ((certificate ?? "") === (issued ?? "")) return;
  const problem = certificate && certificateProblem(certificate);
  if (problem) errors.invalid("status.certificate", "<certificate data>", problem);
  if (subresource !== "status")
    errors.forbidden("status.certificate", "updates may not set certificate content");
  else if (issued)
    errors.forbidden("status.certificate", "updates may not modify existing certificate content");
}

function requestCondition(c: certificates.CertificateSigningRequest): string {
  const has = (type: string): boolean =>
    c.status?.conditions?.some((one) => one.type === type) ?? false;
  const decision = ["Denied", "Approved"].find(has) ?? "Pending";
  return [decision, has("Failed") && "Failed", c.status?.certificate && "Issued"]
    .filter(Boolean)
    .join();
}

export const certificateSigningRequest: Rules<certificates.CertificateSigningRequest> = {
  // Names need not be DNS subdomains, because a bootstrapping kubelet names its CSR after a Base64
  // hash of its key.
  nameErrors: pathSegment,
  resetFields: {
    "": ["spec", "status"],
    status: ["spec", "status.conditions"],
    approval: ["spec", "status.certificate"],
  },
  fields: {
    "spec.signerName": (c) => c.spec?.signerName,
  },
  validate(r, errors, old, subresource) {
    if (!old) return validateSpec(r.spec, errors);
    validateConditions(r.status?.conditions ?? [], errors);
    validateUpdate(r, old, subresource ?? "", errors);
  },
  table: {
    columns: [
      nameColumn,
      ageColumn,
      text("SignerName"),
      text("Requestor"),
      text("RequestedDuration"),
      text("Condition"),
    ],
    cells: (c) => [
      name(c),
      age(c),
      c.spec.signerName || "<none>",
      c.spec.username ?? "",
      c.spec.expirationSeconds ? humanDuration(c.spec.expirationSeconds * 1000) : "<none>",
      requestCondition(c),
    ],
  },
};
