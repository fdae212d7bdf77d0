import { deepEqual } from "../../equal.ts";
import type * as certificates from "../../gen/certificates/v1.ts";
import { dns1123Subdomain, pathSegment } from "../../names.ts";
import { age, ageColumn, humanDuration, name, nameColumn, text } from "../../printers/column.ts";
import { allUsages } from "../../rules/certificate-usages.ts";
import { conditionStatuses } from "../../validation/conditions.ts";
import type { Errors } from "../../validation/errors.ts";
import type { Rules } from "../model/kind.ts";

/** Whether it is PEM of that type, around a DER sequence. */
function isPem(base64: string, type: string): boolean {
  const text = Buffer.from(base64, "base64").toString("latin1");
  const body = new RegExp(`-----BEGIN ${type}-----([A-Za-z0-9+/=\\s]+)-----END ${type}-----`).exec(text)?.[1];
  return body !== undefined && Buffer.from(body, "base64")[0] === 0x30;
}

function spec(s: certificates.CertificateSigningRequestSpec, errors: Errors): void {
  if (!isPem(s.request ?? "", "(?:NEW )?CERTIFICATE REQUEST"))
    errors.invalid("spec.request", s.request, "PEM block type must be CERTIFICATE REQUEST");
  if (!s.usages?.length) errors.required("spec.usages");
  (s.usages ?? []).forEach((u, i) => {
    if (!allUsages.includes(u)) errors.notSupported(`spec.usages[${i}]`, u, allUsages);
  });
  const seen = new Set<string>();
  (s.usages ?? []).forEach((u, i) => {
    if (seen.has(u)) errors.duplicate(`spec.usages[${i}]`, u);
    seen.add(u);
  });
  const [domain = "", name] = (s.signerName ?? "").split(/\/(.*)/s, 2);
  if (!s.signerName) errors.required("spec.signerName");
  else if (!name || !domain.includes(".") || dns1123Subdomain(domain).length)
    errors.invalid("spec.signerName", s.signerName, "must be a fully qualified domain and path of the form 'example.com/signer-name'");
  if (s.signerName === "kubernetes.io/legacy-unknown")
    errors.invalid("spec.signerName", s.signerName, "the legacy signerName is not allowed via this API version");
  if (s.expirationSeconds !== undefined && s.expirationSeconds < 600)
    errors.invalid("spec.expirationSeconds", s.expirationSeconds, "may not specify a duration less than 600 seconds (10 minutes)");
}

const decisions = ["Approved", "Denied"];

type Condition = certificates.CertificateSigningRequestCondition;

function conditions(list: readonly Condition[], errors: Errors): void {
  const seen = new Set<string>();
  list.forEach((c, i) => {
    const at = `status.conditions[${i}]`;
    if (!c.type) errors.required(`${at}.type`);
    const statuses = ["Approved", "Denied", "Failed"].includes(c.type) ? ["True"] : conditionStatuses;
    if (!c.status) errors.required(`${at}.status`);
    else if (!statuses.includes(c.status)) errors.notSupported(`${at}.status`, c.status, statuses);
    if (seen.has(c.type)) errors.duplicate(`${at}.type`, c.type);
    seen.add(c.type);
    if (decisions.includes(c.type) && decisions.every((d) => seen.has(d)))
      errors.invalid("status.conditions", c.type, "Approved and Denied conditions are mutually exclusive");
  });
}

/** Who decided stays on record, and decides through /approval alone. */
function update(
  r: certificates.CertificateSigningRequest,
  old: certificates.CertificateSigningRequest,
  door: string,
  errors: Errors,
): void {
  for (const type of [...decisions, "Failed"]) {
    const [now, before] = [r, old].map((x) => (x.status?.conditions ?? []).filter((c) => c.type === type));
    const say = (verb: string) =>
      errors.forbidden("status.conditions", `updates may not ${verb} a condition of type ${JSON.stringify(type)}`);
    if (now!.length < before!.length) say("remove");
    else if (door === "approval" || type === "Failed") continue;
    else if (now!.length > before!.length) say("add");
    else if (!deepEqual(now, before)) say("modify");
  }
  const [certificate, issued] = [r.status?.certificate, old.status?.certificate];
  if (certificate === issued) return;
  if (door !== "status") errors.forbidden("status.certificate", "updates may not set certificate content");
  else if (issued) errors.forbidden("status.certificate", "updates may not modify existing certificate content");
  else if (!isPem(certificate ?? "", "CERTIFICATE"))
    errors.invalid("status.certificate", "<certificate data>", "must contain at least one CERTIFICATE PEM block");
}

function requestCondition(c: certificates.CertificateSigningRequest): string {
  const has = (type: string): boolean => c.status?.conditions?.some((one) => one.type === type) ?? false;
  const decision = ["Denied", "Approved"].find(has) ?? "Pending";
  return [decision, has("Failed") && "Failed", c.status?.certificate && "Issued"].filter(Boolean).join();
}

export const certificateSigningRequest: Rules<certificates.CertificateSigningRequest> = {
  // A new kubelet names its request after the hash of its key, in Base64.
  nameErrors: pathSegment,
  resetFields: { "": ["spec", "status"], status: ["spec", "status.conditions"], approval: ["spec", "status.certificate"] },
  fields: {
    "spec.signerName": (c) => c.spec?.signerName,
  },
  validate(r, errors, old, door) {
    if (!old) return spec(r.spec, errors);
    conditions(r.status?.conditions ?? [], errors);
    update(r, old, door ?? "", errors);
  },
  table: {
    columns: [nameColumn, ageColumn, text("SignerName"), text("Requestor"), text("RequestedDuration"), text("Condition")],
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
